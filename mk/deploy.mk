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
