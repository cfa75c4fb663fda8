# Demanding but legitimate clients (tests/demanding).

.PHONY: demanding-test acceptance-test
demanding-test: $(BUILD)/metaStore
	$(PYTHON_TEST) tests/demanding/torture.py

acceptance-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/demanding/acceptance.py $(ARGS)
