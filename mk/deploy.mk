# Checks of the files in deploy/ that need no container engine. They need root, micromamba and npm.

DEPLOY_TOOLS ?= $(abspath build/deploy-tools)
.PHONY: deploy-test
deploy-test: $(BUILD)/metaStore $(DEPLOY_TOOLS)/bin/dockerfile-utils
	$(call install_packages,python3-yaml python3-redis iproute2 curl openssl)
	PATH="$(DEPLOY_TOOLS)/bin:$$PATH" $(PYTHON_TEST) tests/deploy/deploy_test.py

$(DEPLOY_TOOLS)/bin/dockerfile-utils:
	micromamba create -q -y -p $(DEPLOY_TOOLS) --override-channels -c conda-forge \
	  kubernetes-helm docker-compose
	npm install --global --prefix $(DEPLOY_TOOLS) dockerfile-utils@0.16.3

# Runs the chart on a real control plane, with a stand-in for the kubelet. It needs root and
# micromamba. STEPS="upgrade tls" selects steps of tests/deploy/kubernetes_test.py.
KUBERNETES_TOOLS ?= $(abspath build/kubernetes-tools)
.PHONY: kubernetes-test
kubernetes-test: $(BUILD)/metaStore $(KUBERNETES_TOOLS)/bin/kube-apiserver
	$(call install_packages,python3-redis iproute2 nftables busybox-static procps curl openssl)
	+@$(AGAIN) $(RELEASE_11332d48)
	PATH="$(KUBERNETES_TOOLS)/bin:$$PATH" METASTORE_0_4_0="$(abspath $(RELEASE_11332d48))" \
	  $(PYTHON_TEST) tests/deploy/kubernetes_test.py $(STEPS)

$(KUBERNETES_TOOLS)/bin/kube-apiserver:
	micromamba create -q -y -p $(KUBERNETES_TOOLS) --override-channels -c conda-forge \
	  kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm etcd coredns rclone
