# Other people's programs that tests and benchmarks run. They are downloaded into .build, never installed or committed.
FETCH := Tests/Support/fetch-tool.sh

# From Debian. Installing these would start services, or bring a hundred more packages.
$(BUILD)/peers:
	$(FETCH) debian $@ etcd-server golang-etcd-server-dev serf
$(BUILD)/pebble $(BUILD)/prometheus $(UI_BUILD)/nginx:
	$(FETCH) debian $@ $(@F)
$(BUILD)/registry:
	$(FETCH) debian $@ docker-registry
$(BUILD)/rsyslog:
	$(FETCH) debian $@ rsyslog rsyslog-gnutls libestr0 libfastjson4 liblognorm5

DOCKER_PEERS := $(BUILD)/docker
DOCKERD := $(DOCKER_PEERS)/usr/sbin/dockerd
$(DOCKERD):
	$(FETCH) debian $(DOCKER_PEERS) containerd docker-registry runc tini docker.io

# Debian 11 is the last release that has Consul.
$(BUILD)/consul:
	rm -rf $@.new && debian/build/fetch.sh $@.new bullseye $(HOST_ARCH) --only ./usr/bin/consul consul
	mv $@.new $@

# From PyPI.
$(BUILD)/ruff: | packages-python
	python3 -m pip install --quiet --target $@ 'ruff>=0.6,<1'
$(BUILD)/py-spy: | packages-python
	python3 -m pip install --quiet --target $@ 'py-spy>=0.4,<1'
$(BUILD)/pyjwt: | packages-python
	$(FETCH) python $@-venv 'pyjwt[crypto]'
	ln -sfn pyjwt-venv $@
# authlib 1.7 and later break this version of the provider.
$(BUILD)/oidc-provider: | packages-python
	$(FETCH) python $@-venv 'oidc-provider-mock==0.3.4' 'authlib<1.7'
	ln -sfn oidc-provider-venv $@
$(BUILD)/nvidia $(BUILD)/nvidia/bin/nvidia-smi: | packages-python
	Tests/Support/NVML/fetch.sh $(BUILD)/nvidia

UI_PYTHON := $(UI_BUILD)/venv/bin/python
$(UI_BUILD)/venv/complete: | packages-python
	$(FETCH) python $(@D) 'playwright>=1.50,<2'
	touch $@

# A mock of AWS, unless one is installed.
MOTO := $(if $(shell command -v moto_server),,$(BUILD)/moto)
$(BUILD)/moto: | packages-python
	$(FETCH) python $@-venv 'moto[server]'
	mkdir -p $@ && ln -sf ../moto-venv/bin/moto_server $@/
export PATH := $(PATH):$(abspath $(BUILD))/moto

# From conda-forge. Without micromamba `make test` skips what needs these, but CI fails.
USES_CONDA := $(or $(CI),$(shell command -v micromamba))

# The Nomad to compare with: the one in PATH or named by NOMAD=/path, otherwise conda-forge's.
NOMAD ?= $(shell command -v nomad)
BENCH_NOMAD := $(or $(NOMAD),$(BUILD)/nomad/bin/nomad)
$(BUILD)/nomad/bin/nomad:
	$(FETCH) conda $(BUILD)/nomad nomad=1.11.3
$(BUILD)/traefik:
	$(FETCH) conda $@ traefik
$(BUILD)/terraform/bin/terraform:
	$(FETCH) conda $(BUILD)/terraform terraform terraform-provider-aws
# With a PostgreSQL of its own where the host has none, because installing Debian's would start a service.
$(BUILD)/vault:
	$(FETCH) conda $@-env vault $(if $(wildcard /usr/lib/postgresql/*/bin/initdb),,postgresql)
	ln -sfn vault-env $@
# Ollama changed how it finds GPUs in 0.12.4, so there is one release from before and one from after. The second is 1 GB.
$(BUILD)/ollama/bin/ollama:
	$(FETCH) conda $(BUILD)/ollama 'ollama=0.11.11=cpu*'
$(BUILD)/ollama-cuda/bin/ollama:
	CONDA_OVERRIDE_CUDA=13.0 $(FETCH) conda $(BUILD)/ollama-cuda 'ollama=0.17.0=cuda*'

# The qemu driver's tests boot Debian's kernel with busybox, under emulation.
QEMU_GUEST := $(if $(filter x86_64,$(shell uname -m)),$(BUILD)/qemu-guest)
$(BUILD)/qemu-guest: $(addprefix Tests/Support/QemuGuest/,build.sh init.sh initrd.sh kernel.sh) | packages-integration
	Tests/Support/QemuGuest/build.sh $@

# ImageJobTests builds these images where they are missing. CI has the packages for them, and builds them beside the tests' code.
SERVICE_IMAGES := $(BUILD)/service-images-$(shell cat Tests/Support/ServiceImages/* | cksum | cut -d' ' -f1)
$(SERVICE_IMAGES): | packages-integration
	mkdir -p $(BUILD) && Tests/Support/ServiceImages/build.sh $@

UI_TEST_TOOLS := $(UI_BUILD)/venv/complete $(UI_BUILD)/nginx $(BUILD)/oidc-provider

peers: ## download the programs that integration tests talk to: etcd, Serf, Consul, Vault, Nomad, a registry and more
peers: $(addprefix $(BUILD)/,peers consul registry oidc-provider rsyslog pyjwt) $(QEMU_GUEST)
peers: $(if $(USES_CONDA),$(BUILD)/nomad/bin/nomad $(BUILD)/vault)

test-tools: ## download all that `make test` needs
test-tools: peers $(MOTO) $(addprefix $(BUILD)/,pebble prometheus nvidia)
test-tools: $(if $(USES_CONDA),$(BUILD)/traefik) $(if $(CI),$(SERVICE_IMAGES)) $(if $(FILTER)$(TEST_TARGETS),,$(UI_TEST_TOOLS))
