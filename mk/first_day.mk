# Runs docs/operating/first-day.md on three systems under systemd-nspawn. Needs root and the network.

FIRST_DAY_DIR ?= build/first-day
.PHONY: first-day-test
first-day-test:
	$(call install_packages,debootstrap systemd-container iproute2 python3-redis redis-server)
	+@$(AGAIN) deb DIST_DIR="$(FIRST_DAY_DIR)"
	tests/first_day/make_root.sh "$(FIRST_DAY_DIR)"
	FIRST_DAY_DIR="$(FIRST_DAY_DIR)" $(PYTHON_TEST) tests/first_day/first_day_test.py -v
