"""The programs behind `make test-all`, `make release-check` and `make test ONLY=name`."""
