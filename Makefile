# Everything a person does with this project. `make` alone lists the common targets, `make help-all` all of them.
SHELL := /bin/bash
SWIFT ?= swift
BUILD := .build
# How many tests run at a time: 4 in `make test`, and 6 while the CPUs have time to spare; otherwise 1. More would miss deadlines.
PARALLEL ?=
WIDTH = --experimental-maximum-parallelization-width
TEST_FLAGS ?= $(if $(PARALLEL),$(WIDTH) $(PARALLEL),--no-parallel)
WAITING_TESTS := ^(IntegrationTests|SupervisorTests|ClientTests|CNITests|ProxyTests)[.]
# Each suite of these targets gets a process of its own.
SPLIT_TARGETS := IntegrationTests SupervisorTests
# Simulations and searches do not depend on the clock, so they run at low priority while those tests wait, the longest first.
COMPUTING_SUITES := RaftTests.ClusterSimulationTests GossipTests.DetectionTests ReplicaTests.HistoryTests RaftTests.SimulationTests \
  SchedulerTests.PreemptionSearchTests SchedulerTests.HistoryPropertyTests StateTests.PropertyTests SchedulerTests.PropertyTests \
  IsolationTests.FilterCompactionTests RaftTests.VolumeSimulationTests RaftTests.RolloutSimulationTests AutoscalerTests.AutoscalerSimulationTests RaftTests.HistoryTests
# These measure the host, use it up or need its mounts to stay as they are, so no other agent or task runs beside them.
EXCLUSIVE_SUITES := SupervisorTests.HogTests IntegrationTests.NeighbourTests SupervisorTests.CycleTests \
  IntegrationTests.AgentCycleTests SupervisorTests.SpareTests
# The longest of the others start first.
SLOW_SUITES := $(addprefix IntegrationTests.,DockerConformanceTests AutoscalingTests OutageTests ClusterOperationTests ClusterTests ChaosTests DrainCommandTests ManualTests \
  NumericFieldTests IngressTests MeshExampleTests HookCrashTests PowerCutTests BatchChaosTests ImageJobTests ContainerJobTests StandbyTests TemplateRolloutTests VaultTests WorkloadIdentityTests) \
  ServerTests OracleTests HCLTests ClientTests CNITests TemplateEngineTests SupervisorTests.RaceTests

PACKAGES := pkg-config make tzdata libseccomp-dev libcap-dev libnl-3-dev libsqlite3-dev libgnutls28-dev \
  libmicrohttpd-dev libcurl4-gnutls-dev libarchive-dev libnghttp2-dev libyaml-dev libcrypt-dev zlib1g-dev libjemalloc-dev \
  iproute2 iptables curl python3 zsh default-jdk-headless gcc libc6-dev libcap2-bin stress-ng e2fsprogs xfsprogs libfaketime \
  fiu-utils openssl jq git shellcheck python3-pip python3-venv xz-utils
# Either busybox will do, and installing one of the two packages removes the other.
PACKAGES += $(if $(wildcard /bin/busybox),,busybox-static)
# The example jobs need these. Installing them starts services on the host, so only CI does it unasked.
PACKAGES += $(if $(CI),redis-server nginx postgresql)

.DEFAULT_GOAL := help

COMMON_TARGETS := setup build run unit test lint format docs install deb clean help-all
describe = grep -hE "^$(1):.*\#\# " $(MAKEFILE_LIST) | sed -E 's/:.*\#\# /\t/'

help: ## the common targets
	@for target in $(COMMON_TARGETS); do $(call describe,$$target); done | expand -t 10

help-all: ## every target: long tests, comparisons with Nomad, fuzzing and benchmarks too
	@$(call describe,[a-z0-9-]+) | sort | expand -t 20

setup: ## install what is missing from Debian's packages
	@missing=""; for p in $(PACKAGES); do dpkg -s $$p >/dev/null 2>&1 || missing="$$missing $$p"; done; \
	if [ -n "$$missing" ]; then echo "installing:$$missing"; \
	  [ $$(id -u) = 0 ] || { echo "run 'make setup' as root, or install these packages:$$missing"; exit 1; }; \
	  apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends $$missing; fi

# Debian has no Nomad, Vault or Traefik; micromamba fetches them from conda-forge. Without it their tests are skipped, but CI fails.
USES_CONDA := $(or $(CI),$(shell command -v micromamba))
# $(1): folder, $(2): packages
conda_create = command -v micromamba >/dev/null || \
  { echo "micromamba is missing: install it, so that it can fetch $(strip $(2)) from conda-forge"; exit 1; }; \
  rm -rf $(1); micromamba create --quiet --yes --prefix $(abspath $(1)) --channel conda-forge $(2) || { rm -rf $(1); exit 1; }

# The Nomad to compare with: the one in PATH or named by NOMAD=/path, otherwise conda-forge's.
NOMAD ?= $(shell command -v nomad)
BENCH_NOMAD := $(or $(NOMAD),$(BUILD)/nomad/bin/nomad)
$(BUILD)/nomad/bin/nomad:
	@$(call conda_create,$(BUILD)/nomad,nomad=1.11.3)

# Unpacked and not installed: two of the packages would start a service, the third bring a hundred more.
peers: $(BUILD)/peers ## unpack what tests compare with: Debian's etcd, its quorum cases, and Serf
$(BUILD)/peers: | setup
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && get() { apt-get download -q etcd-server golang-etcd-server-dev serf; } && { get || { apt-get update -q && get; }; }
	cd $@.new && for package in *.deb; do dpkg -x $$package . && rm $$package || exit 1; done
	mv $@.new $@

# A mock of S3 for the artifact tests, unless one is installed.
MOTO := $(if $(shell command -v moto_server),,$(BUILD)/moto)
$(BUILD)/moto: | setup
	python3 -m venv $@-venv && $@-venv/bin/pip install --quiet 'moto[server]'
	mkdir -p $@ && ln -sf ../moto-venv/bin/moto_server $@/
export PATH := $(PATH):$(abspath $(BUILD))/moto

test-tools: peers $(MOTO) ## download all that `make test` needs

build: setup ## debug build of everything
	$(SWIFT) build

# CI builds once, from nothing. Whole modules without debug information take little more than half the time, but any edit
# would compile its whole module again. A job of its own for each module's interface would add a tenth.
ONE_BUILD_FLAGS := -debug-info-format none \
  $(addprefix -Xswiftc ,-wmo -num-threads 1 -no-emit-module-separately-wmo -index-ignore-system-modules)
build-tests: setup ui
	LD_PRELOAD=libjemalloc.so.2 $(SWIFT) build --build-tests $(if $(CI),$(ONE_BUILD_FLAGS))

ifdef FILTER
# The test targets whose name or source matches FILTER. Package.swift leaves out the others; with no match it builds all.
FILTER_TARGETS := $(shell for folder in Tests/Unit/*/* Tests/Conformance/OracleTests Tests/Isolation/SupervisorTests Tests/Integration; do \
  name=$$(basename $$folder Tests)Tests; \
  { echo $$name; grep -rhE '(struct|func) ' $$folder; } | grep -qE '$(FILTER)' && echo $$name; done | paste -sd,)
test: setup test-tools
	$(if $(FILTER_TARGETS),SERAI_TARGETS=$(FILTER_TARGETS)) $(SWIFT) test $(TEST_FLAGS) --filter '$(FILTER)'
else
test: build-tests test-tools ## build and run the tests, as root also those that need it; FILTER=regex selects suites or tests
	Tests/Support/run-tests.py $(abspath $(BUILD))/debug/seraiPackageTests.xctest --log $(BUILD)/test.log \
	  --processes $(or $(PARALLEL),4) --split $(SPLIT_TARGETS) --computing $(COMPUTING_SUITES) \
	  --alone $(EXCLUSIVE_SUITES) --first $(SLOW_SUITES) --browser '$(UI_TESTS)'
endif

.PHONY: test-numbers
test-numbers: setup ## more extreme values in every number of every route and RPC method; as root
	$(SWIFT) build --build-tests
	SERAI_NUMERIC_ROUNDS=48 $(SWIFT) test --skip-build --no-parallel --filter NumericFieldTests

.PHONY: test-oracles
test-oracles: setup ## four times as many generated cases beside the reference implementations in SERAI_ORACLES
	@[ -d "$$SERAI_ORACLES" ] || { echo "SERAI_ORACLES must name the folder with the built oracles"; exit 1; }
	$(SWIFT) build --build-tests
	SERAI_ORACLE_ALL_CASES=1 $(SWIFT) test --skip-build --no-parallel --filter '^OracleTests[.]'

LONG_TESTS ?= sim failover chaos soak race test-mesh test-ingress test-regions test-numbers test-oracles csi-crashes network-leaks test-far \
  test-jobs-nomad test-cni-nomad test-acl-nomad test-metrics-nomad test-regions-nomad test-plugins test-docker \
  test-gpu-programs test-pytorch test-upgrade test-old-libraries test-packages test-v2 test-install test-hosts test-terraform $(FUZZ_TARGETS)
test-long: ## what takes too long for CI, each part to its end, then a list of what failed; LONG_TESTS selects parts; as root
	@failed=""; summary=""; trap 'exit 130' INT; for target in $(LONG_TESTS); do \
	  echo "== make $$target"; SECONDS=0; result=passed; \
	  $(MAKE) --no-print-directory $$target FUZZ_SECONDS=60 || { result=FAILED; failed="$$failed $$target"; }; \
	  summary+=$$(printf '\n%6d s  %s  %s' $$SECONDS $$result $$target); \
	done; echo "$$summary"; [ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }

.PHONY: test-pytorch
test-pytorch: PACKAGES += python3-torch
test-pytorch: setup ## the PyTorch example as a gang on two nodes, without and with stand-in GPUs; as root
	SERAI_PYTORCH=1 $(MAKE) test FILTER=GangJobTests

test-nomad: test-cni-nomad test-jobs-nomad ## Serai beside the Nomad in PATH, NOMAD=/path or conda-forge's; as root
test-jobs-nomad: setup $(BENCH_NOMAD) ## the same jobs, API requests and commands on Serai and on Nomad; as root
	$(SWIFT) build --product serai
	$(SWIFT) build --product serai-supervisor
	Tests/Conformance/Nomad/compare.py $(abspath $(BUILD))/debug/serai --nomad $(abspath $(BENCH_NOMAD))

docs: setup ## regenerate docs/reference from the tables in the code
	SERAI_WRITE_DOCS=1 SERAI_TARGETS=DocumentationTests $(SWIFT) test --filter ReferenceTests

# Not in `make unit`: each of them takes longer than all the others together.
LONG_SUITES := $(COMPUTING_SUITES) ServerTests.DeploymentBehaviourTests ServerTests.DrainBehaviourTests HCLTests.LinearTimeTests
unit: setup ## tests that need neither root nor a running agent nor long simulations: under a minute on two free cores
	$(SWIFT) build --build-tests
	$(SWIFT) test --skip-build $(WIDTH) $(or $(PARALLEL),2) --skip '$(WAITING_TESTS)' $(addprefix --skip ,$(LONG_SUITES))

# In a folder of its own, so that it can be built while tests run.
SIM := $(BUILD)/sim/release/serai-sim
sim: setup ## 2,500 simulated clusters and 5,000 runs of the consensus alone, with faults; what fails is printed shrunk, to replay
	$(SWIFT) build $(RELEASE_FLAGS) --product serai-sim --scratch-path $(BUILD)/sim
	@clusters=$$(mktemp); trap 'rm -f $$clusters' EXIT; failed=0; \
	$(SIM) --seeds 1..1200 >$$clusters 2>&1 & \
	$(SIM) --seeds 1201..2000 || failed=1; \
	$(SIM) --rollouts --seeds 1..500 || failed=1; \
	$(SIM) --quotas --seeds 1..200 || failed=1; \
	$(SIM) --registers --seeds 1..2000 || failed=1; \
	$(SIM) --elections --seeds 1..2000 || failed=1; \
	$(SIM) --minority --seeds 1..1000 || failed=1; \
	$(SIM) --autoscaler --seeds 1..2000 || failed=1; \
	wait $$! || failed=1; cat $$clusters; exit $$failed

sim-bugs: setup ## proof that the simulator can fail: every deliberate mistake, and the seeds until it is caught
	$(SWIFT) build -c release --product serai-sim --scratch-path $(BUILD)/bugs -Xswiftc -DDELIBERATE_BUGS
	$(BUILD)/bugs/release/serai-sim --bugs --seeds 1..20000

failover: setup peers ## kill the leader of three and of five servers, and of etcd, 50 times each; print how long nobody could write
	$(SWIFT) build --build-tests
	SERAI_FAILOVER_ROUNDS=50 $(SWIFT) test --skip-build --no-parallel --filter FailoverTests

CHAOS_SECONDS ?= 300
chaos: setup ## three and five servers as processes in network namespaces, harmed for CHAOS_SECONDS each, failing disks, wrong clocks; as root
	$(SWIFT) build --build-tests
	SERAI_CHAOS_SECONDS=$(CHAOS_SECONDS) $(SWIFT) test --skip-build --no-parallel --filter 'ChaosTests|PowerCutTests|DiskFaultTests|ClockFaultTests'

SOAK_SECONDS ?= 600
soak: setup ## three servers that write for SOAK_SECONDS while every core is busy: there must be no election
	$(SWIFT) build --build-tests
	SERAI_SOAK_SECONDS=$(SOAK_SECONDS) $(SWIFT) test --skip-build --no-parallel --filter SoakTests

run: setup ## build, start a development agent, run the example job, show its status and log, stop
	$(SWIFT) build --product serai
	$(SWIFT) build --product serai-supervisor
	./Tests/Support/run-example.sh $(BUILD)/debug

# A position-dependent program needs no relocation of its 44,000 pointers at every start, and so no private copy of the
# pages they are in; nobody looks its symbols up.
RELEASE_FLAGS := -c release --static-swift-stdlib -Xlinker -no-pie -Xlinker --no-export-dynamic -debug-info-format none
# The optimiser runs an eighth faster on jemalloc with huge pages.
RELEASE_BUILD := LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always,metadata_thp:always $(SWIFT) build $(RELEASE_FLAGS)

format: ## rewrite the sources in the project's format
	$(SWIFT) format format --in-place --recursive --parallel Package.swift Sources cni-plugins Tests

# Debian 12 has no package of ruff.
$(BUILD)/ruff: | setup
	python3 -m pip install --quiet --target $@ 'ruff>=0.6,<1'

lint: setup $(BUILD)/ruff ## check Swift (format and documentation), C, TypeScript, shell and Python
	$(SWIFT) format lint --strict --recursive --parallel Package.swift Sources cni-plugins Tests
	find CShims Tests debian -name '*.c' | while read -r file; do \
	  clang -fsyntax-only -Wall -Wextra -Werror -I"$$(dirname "$$file")/include" "$$file" || exit 1; done
	shellcheck .ci/run Tests/Isolation/V2/init $$(find Tests debian docs -name '*.sh')
	$(BUILD)/ruff/bin/ruff check --no-cache --select E4,E7,E9,F Tests Sources

bench-isolation: ## time from a start request to a task's first instruction, as root
	$(RELEASE_BUILD) --product isolation-bench
	$(RELEASE_BUILD) --product serai-supervisor
	cc -O2 -static -nostdlib -fno-stack-protector -o $(BUILD)/stamp Tests/Benchmarks/isolation-bench/stamp.c
	$(BUILD)/release/isolation-bench $(CURDIR)/$(BUILD)/release/serai-supervisor $(BUILD)/stamp

clean: ## remove what was built
	rm -rf $(BUILD)

.PHONY: help help-all setup peers test-tools build build-tests test test-long test-nomad test-jobs-nomad docs unit sim sim-bugs
.PHONY: failover chaos soak run format lint clean bench-isolation

include Tests/Isolation/Probes/isolation.mk
include Tests/Isolation/V2/v2.mk
include debian/build/release.mk
include debian/build/arm64.mk
include debian/packaging.mk
include Tests/Hosts/Install/install.mk
include Tests/Hosts/hosts.mk
include Tests/Hosts/Packages/packages.mk
include Tests/Hosts/Cloud/cloud.mk
include Tests/Support/consul.mk
include Tests/Support/discovery.mk
include Tests/Support/mesh.mk
include Tests/Support/network.mk
include Tests/Support/prometheus.mk
include Tests/Support/NVML/nvidia.mk
include Tests/Support/grpc.mk
include Tests/Support/images.mk
include Tests/Support/QemuGuest/qemu.mk
include Tests/Support/login.mk
include Tests/Support/Proxy/proxy.mk
include Tests/Support/logs.mk
include Tests/Support/CSI/csi.mk
include Tests/Support/secrets.mk
include Tests/Conformance/CNI/cni.mk
include Tests/Benchmarks/bench.mk
include Tests/Benchmarks/cni.mk
include Tests/Benchmarks/nomad.mk
include Tests/Support/Plugins/plugins.mk
include Tests/Support/regions.mk
include Tests/Support/upgrade.mk
include Tests/UI/ui.mk
include Tests/Conformance/Nomad/acl.mk
include Tests/Conformance/Nomad/telemetry.mk
include Tests/Benchmarks/bridge.mk
include Tests/Benchmarks/proxy.mk
include Tests/Benchmarks/docker.mk
include Tests/Benchmarks/pull.mk
include Tests/Fuzz/Autoscaler/autoscaler.mk
include Tests/Benchmarks/scheduler.mk
include Tests/Benchmarks/gpu.mk
include Tests/Fuzz/fuzz.mk
