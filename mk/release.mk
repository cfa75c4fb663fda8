# The checks of a release and the nightly ones; tools/runner/release_steps.py lists them.

.PHONY: release-check nightly
## nightly: Runs the checks that `make release-check` leaves out, and first those that have gone
##   longest without a pass. It begins none after MINUTES. ONLY selects steps.
release-check nightly:
	@PYTHONPATH=tools python3 -m runner.release $(if $(filter nightly,$@),--nightly) \
	  --passes "$(cache_dir)/passes" $(if $(MINUTES),--minutes '$(MINUTES)') $(ONLY)
