# Real client libraries through a leader kill (tests/clients). It needs npm.

.PHONY: clients-test
clients-test: test-deps build/clients/installed
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/clients/run.py $(ARGS)

build/clients/installed: tests/clients/package.json tests/clients/package-lock.json
	mkdir -p $(@D)
	cp $^ $(@D)
	cd $(@D) && npm ci --no-audit --no-fund --ignore-scripts
	touch $@

# Random JSON and Bloom commands, compared with Kvrocks. It needs micromamba.
.PHONY: kvrocks-test
kvrocks-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore build/peers/kvrocks
	$(PYTHON_TEST) tests/compat/kvrocks_check.py build/peers/kvrocks/bin/kvrocks $(ARGS)
