# Demanding but legitimate clients (tests/demanding).

.PHONY: demanding-test acceptance-test progress-test
demanding-test: $(BUILD)/metaStore
	$(PYTHON_TEST) tests/demanding/torture.py

acceptance-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/demanding/acceptance.py $(ARGS)

progress-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/slow_reads.so
	$(PYTHON_TEST) tests/demanding/progress.py $(ARGS)
