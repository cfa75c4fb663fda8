# The checks of a release; tools/runner/release_steps.py lists them.

.PHONY: release-check
release-check:
	@PYTHONPATH=tools python3 -m runner.release --minutes '$(or $(MINUTES),30)' $(ONLY)
