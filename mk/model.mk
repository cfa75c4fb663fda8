# The Spin models in tests/model. They need no build of the server.

.PHONY: model quick-model
model:
	$(call install_packages,gcc libc6-dev python3 spin)
	python3 tests/model/run.py

# The part that `make test-all` runs.
quick-model:
	python3 tests/model/run.py --quick
