# Checks of the status page and deploy/monitoring that need more than `make test-all` installs.

.PHONY: browser-test alerts-test
AXE := build/axe/node_modules/axe-core/axe.min.js
$(AXE):
	npm install --silent --no-save --prefix build/axe axe-core@4.10.3
## browser-test: Checks the status page in Chromium, also with axe-core. SCREENSHOTS=docs renews the
##   manual's pictures.
browser-test: deps
	$(call install_packages,chromium chromium-driver python3-selenium python3-redis redis-tools \
	  $(if $(shell command -v npm),,npm) $(if $(SCREENSHOTS),pngquant))
	+@$(AGAIN) $(BUILD)/metaStore $(AXE)
	$(PYTHON_TEST) tests/project/status_page_test.py
	$(PYTHON_TEST) tests/project/key_browser_test.py

# The package is only unpacked, because installing it would start a Prometheus server.
UNPACKED_PROMTOOL := $(abspath build/prometheus/usr/bin/promtool)
PROMTOOL := $(or $(shell command -v promtool),$(UNPACKED_PROMTOOL))
$(UNPACKED_PROMTOOL): | test-deps
	rm -rf build/prometheus && mkdir -p build/prometheus
	cd build/prometheus && apt-get -q download prometheus && dpkg-deb -x prometheus_*.deb .
	@test -x $@ || { echo "This release of Debian has promtool in another package. Install it." >&2; exit 1; }
## alerts-test: Checks the alert rules and dashboard queries with promtool, from PATH or from
##   Debian 12's package of Prometheus.
alerts-test: test-deps $(PROMTOOL)
	+@$(AGAIN) $(BUILD)/metaStore
	$(PROMTOOL) test rules deploy/monitoring/alerts_test.yml
	PATH="$(dir $(PROMTOOL)):$$PATH" $(PYTHON_TEST) tests/project/monitoring_test.py PromtoolTest
