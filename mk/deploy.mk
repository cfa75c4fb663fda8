# Checks of the files in deploy/ that need no container engine. They need root, micromamba and npm.

DEPLOY_TOOLS ?= $(abspath build/deploy-tools)
.PHONY: deploy-test
## deploy-test: Lints and renders deploy/, and runs the result in namespaces. It needs root,
##   micromamba and npm.
deploy-test: $(BUILD)/metaStore $(DEPLOY_TOOLS)/bin/dockerfile-utils
	$(call install_packages,python3-yaml python3-redis iproute2 curl openssl debhelper)
	+@$(AGAIN) $(RELEASE_e50e8ad8)
	PATH="$(DEPLOY_TOOLS)/bin:$$PATH" RELEASED_METASTORE=$(RELEASE_e50e8ad8) \
	  $(PYTHON_TEST) tests/deploy/deploy_test.py

$(DEPLOY_TOOLS)/bin/dockerfile-utils:
	$(call conda_install,$(DEPLOY_TOOLS)) \
	  kubernetes-helm docker-compose
	npm install --global --prefix $(DEPLOY_TOOLS) dockerfile-utils@0.16.3

# All steps run with a stand-in for the kubelet, and then three under a real kubelet in a guest.
KUBERNETES_TOOLS ?= $(abspath build/kubernetes-tools)
KUBERNETES_TEST = PATH="$(KUBERNETES_TOOLS)/bin:$$PATH" PREVIOUS_RELEASE=$(PREVIOUS_RELEASE) \
  RELEASED_METASTORE="$(abspath $(RELEASE_$(PREVIOUS_RELEASE)))" $(PYTHON_TEST) tests/deploy/kubernetes_test.py
.PHONY: kubernetes-test
## kubernetes-test: Runs the Helm chart on a real control plane. STEPS="upgrade tls" selects steps.
##   It needs root, micromamba and an idle machine.
kubernetes-test: $(BUILD)/metaStore $(KUBERNETES_TOOLS)/bin/kube-apiserver
	$(call install_packages,python3-redis iproute2 nftables busybox-static procps curl openssl)
	$(call install_packages,$(GUEST_PACKAGES) mmdebstrap buildah dpkg-dev patchelf)
	+@$(AGAIN) $(RELEASE_$(PREVIOUS_RELEASE))
	$(KUBERNETES_TEST) $(STEPS)
	$(KUBERNETES_TEST) --guest $(STEPS)

$(KUBERNETES_TOOLS)/bin/kube-apiserver:
	$(call conda_install,$(KUBERNETES_TOOLS)) \
	  kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm etcd coredns rclone
