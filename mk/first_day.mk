# Runs the first-day page and the runbook on systems under systemd-nspawn. Needs root and the network.

FIRST_DAY_DIR ?= build/first-day
.PHONY: first-day-root first-day-test runbook-test
first-day-root:
	@tools/claim_directory.sh FIRST_DAY_DIR "$(FIRST_DAY_DIR)"
	$(call install_packages,debootstrap systemd-container iproute2 python3-redis redis-server)
	+@$(AGAIN) deb DIST_DIR="$(FIRST_DAY_DIR)"
	tests/first_day/make_root.sh "$(FIRST_DAY_DIR)"
## first-day-test: Follows the first-day page on three systems under systemd-nspawn. It needs root.
first-day-test: first-day-root
	FIRST_DAY_DIR="$(FIRST_DAY_DIR)" $(PYTHON_TEST) tests/first_day/first_day_test.py -v

# The runbook begins with the package of the previous release, as that release builds it. The package
# gets a low version, because the server keeps that release's number until the next one.
## runbook-test: Follows the runbook on up to six systems under systemd-nspawn. It needs root.
runbook-test: first-day-root
	+@$(AGAIN) $(RELEASE_$(PREVIOUS_RELEASE))
	rm -rf "$(FIRST_DAY_DIR)/released"
	mkdir -p "$(FIRST_DAY_DIR)/released"
	git archive $(PREVIOUS_RELEASE) | tar -x -C "$(FIRST_DAY_DIR)/released"
	cd "$(FIRST_DAY_DIR)/released" && DEB_VERSION=0-1 \
	  packaging/make_deb.sh "$(abspath $(RELEASE_$(PREVIOUS_RELEASE)))" .
	FIRST_DAY_DIR="$(FIRST_DAY_DIR)" $(PYTHON_TEST) tests/first_day/runbook_test.py -v
