# Checks of backups that are too slow for `make test-all`.

OBJECT_STORAGE_TOOLS ?= $(abspath build/object-storage-tools)
.PHONY: object-storage-test
## object-storage-test: Follows the rclone recipes against a local SeaweedFS. It needs micromamba.
object-storage-test: $(BUILD)/metaStore $(OBJECT_STORAGE_TOOLS)/bin/weed
	$(call install_packages,python3-redis)
	PATH="$(OBJECT_STORAGE_TOOLS)/bin:$$PATH" $(PYTHON_TEST) tests/features/object_storage.py

$(OBJECT_STORAGE_TOOLS)/bin/weed:
	$(call conda_install,$(OBJECT_STORAGE_TOOLS)) \
	  seaweedfs rclone
