# The Spin models in tests/model. They need no build of the server.

.PHONY: model quick-model
## model: Checks the Spin models of the slot move and their planted faults.
model:
	$(call install_packages,gcc libc6-dev python3 spin)
	python3 tests/model/run.py

## quick-model: Does the same with smaller bounds and four of the faults.
quick-model:
	$(call install_packages,gcc libc6-dev python3 spin)
	python3 tests/model/run.py --quick
