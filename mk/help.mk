# The lists of targets. `make help-all` prints the comments that begin with "## " in these files.

.PHONY: help help-all
help:
	@echo "make                build ./metaStore (optimized, with assertions; CONFIG=debug for gdb)"
	@echo "make run            install missing packages, build and run one node (ARGS=...)"
	@echo "make cluster        start three nodes on this machine; make stop-cluster stops them"
	@echo "make test           run the unit tests and a three-node smoke test; ONLY=name runs one test"
	@echo "make test-all       also run the tests with real processes and clients"
	@echo "make release-check  run the checks of a release; make nightly runs all the others"
	@echo "make format         apply clang-format"
	@echo "make lint           run clang-format, clang-tidy, flake8 and mypy"
	@echo "make bench          measure the figures of docs/bench/results.md (ARGS=--help)"
	@echo "make install        install to PREFIX (/usr/local), keeping an existing configuration"
	@echo "make clean          remove what was built"
	@echo "make help-all       list the other targets too"

help-all: help
	@awk 'FNR == 1 { heading = "\n" FILENAME "\n" } \
	  /^##  / { print "    " substr($$0, 4); next } \
	  /^## / { sub(/: /, "\n      "); print heading "  make " substr($$0, 4); heading = "" }' \
	  $(sort $(wildcard mk/*.mk))
