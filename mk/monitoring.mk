# Checks of the status page and deploy/monitoring that need more than `make test-all` installs.

.PHONY: browser-test alerts-test
# SCREENSHOT=docs/status.png also renews the picture in docs/operating/monitoring.md.
browser-test: deps
	$(call install_packages,chromium chromium-driver python3-selenium python3-redis redis-tools)
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/project/status_page_test.py

# promtool is not installed here, because Debian 12's package would also start a Prometheus server.
alerts-test: test-deps
	@command -v promtool >/dev/null || { echo "promtool is not on PATH; install Prometheus" >&2; exit 1; }
	+@$(AGAIN) $(BUILD)/metaStore
	promtool test rules deploy/monitoring/alerts_test.yml
	$(PYTHON_TEST) tests/project/monitoring_test.py PromtoolTest
