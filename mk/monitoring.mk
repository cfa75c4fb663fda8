# Checks of the status page and deploy/monitoring that need more than `make test-all` installs.

.PHONY: browser-test alerts-test
## browser-test: Checks the status page in Chromium. SCREENSHOT=docs/status.png also renews its
##   picture.
browser-test: deps
	$(call install_packages,chromium chromium-driver python3-selenium python3-redis redis-tools)
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/project/status_page_test.py

# Debian 12's package of promtool would also start a Prometheus server.
PROMTOOL := $(or $(shell command -v promtool),$(abspath build/prometheus/bin/promtool))
$(abspath build/prometheus/bin/promtool):
	micromamba create -q -y -p $(abspath build/prometheus) --override-channels -c conda-forge prometheus
## alerts-test: Checks the alert rules and dashboard queries with promtool, from PATH or from
##   micromamba.
alerts-test: test-deps $(PROMTOOL)
	+@$(AGAIN) $(BUILD)/metaStore
	$(PROMTOOL) test rules deploy/monitoring/alerts_test.yml
	PATH="$(dir $(PROMTOOL)):$$PATH" $(PYTHON_TEST) tests/project/monitoring_test.py PromtoolTest
