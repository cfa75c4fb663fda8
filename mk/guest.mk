# Tests in a qemu guest, outside CI. They need root, and Debian's mirror to build the guest.

GUEST_PACKAGES := qemu-system-x86 kmod iproute2 e2fsprogs python3-redis
.PHONY: power-cut-test containers-test

## power-cut-test: Cuts the power of a qemu guest 50 times, on ext4 and xfs. It needs root.
power-cut-test: $(BUILD)/metaStore
	$(call install_packages,$(GUEST_PACKAGES) xfsprogs)
	$(PYTHON_TEST) tests/deploy/power_cuts.py $(ARGS)

## containers-test: Builds the image, unless PREBUILT names a server, and runs it and Compose under
##   podman in a qemu guest. It needs root.
containers-test:
	$(call install_packages,$(GUEST_PACKAGES) mmdebstrap buildah dpkg-dev patchelf)
	$(PYTHON_TEST) tests/deploy/compose_in_guest.py $(PREBUILT:%=--prebuilt %) $(ARGS)
