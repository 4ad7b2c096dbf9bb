# The regular tests. The long ones are in long.mk.

# For any test that starts agents and tasks. Installing one busybox would remove the other.
PACKAGES.agents := $(PACKAGES.build) iproute2 curl openssl jq git xz-utils mount e2fsprogs busybox-static/busybox
PACKAGES.unit := $(PACKAGES.agents) zsh zstd python3-grpcio python3-protobuf protobuf-compiler
PACKAGES.node := $(PACKAGES.unit) libcap2-bin stress-ng xfsprogs containernetworking-plugins conntrack
PACKAGES.integration := $(PACKAGES.node) $(PACKAGES.python) default-jdk-headless libfaketime fiu-utils bind9-dnsutils \
  umoci skopeo buildah runsc tinyproxy-bin python3-botocore systemd $(if $(QEMU_GUEST),qemu-system-x86 kmod cpio)
# The example jobs need these. Installing them starts services on the host, so only CI does it unasked.
PACKAGES.integration += $(if $(CI),redis-server nginx postgresql)
PACKAGES.browser := $(PACKAGES.unit) $(PACKAGES.python) chromium-headless-shell fonts-dejavu-core
PACKAGES.test := $(PACKAGES.integration) $(PACKAGES.browser)
PACKAGES.docker := $(PACKAGES.agents) umoci skopeo libdevmapper1.02.1 containernetworking-plugins

TEST_BUNDLE := $(abspath $(DEBUG_FOLDER))/seraiPackageTests.xctest
# Runs the tests that were built last. `swift test` would first load the package again.
SWIFT_TEST := $(TEST_BUNDLE) --testing-library swift-testing
RUN_TESTS := $(SWIFT_TEST) --no-parallel --filter

# The targets of Package.swift that are built for tests; empty for all. FILTER and `make check` narrow it.
TEST_TARGETS := $(if $(FILTER),$(shell Tests/Support/matching-targets.sh '$(FILTER)'))

# What some test targets need besides the group `unit`.
NEEDS.IntegrationTests := packages-integration test-tools
NEEDS.SupervisorTests := packages-integration
NEEDS.CNITests := packages-node
NEEDS.RaftTests := $(BUILD)/peers
NEEDS.ArtifactTests := $(MOTO)
NEEDS.NVIDIATests := $(BUILD)/nvidia

build-tests: build-inputs ## build the tests without running them
	$(call debug_build,$(TEST_TARGETS),--build-tests)

.PHONY: integration-tests selected-tests
integration-tests: packages-integration build-tests
selected-tests: $(foreach target,$(or $(TEST_TARGETS),IntegrationTests),$(NEEDS.$(target))) packages-unit build-tests

# How many tests run at a time: 4 in `make test`, and 6 while the CPUs have time to spare; otherwise 1. More would miss deadlines.
PARALLEL ?=
WIDTH = --experimental-maximum-parallelization-width
TEST_FLAGS ?= $(if $(PARALLEL),$(WIDTH) $(PARALLEL),--no-parallel)
WAITING_TESTS := ^(IntegrationTests|SupervisorTests|ClientTests|CNITests|ProxyTests)[.]
# Each suite of these targets gets a process of its own.
SPLIT_TARGETS := IntegrationTests SupervisorTests
# Simulations and searches do not depend on the clock, so they run at low priority while those tests wait, the longest first.
COMPUTING_SUITES := $(addprefix SimulatorTests.,StoredScenarioTests SmallHistoryTests PromiseSimulationTests ClusterSimulationTests) \
  GossipTests.DetectionTests ReplicaTests.HistoryTests SimulatorTests.SimulationTests \
  SchedulerTests.PreemptionSearchTests SchedulerTests.HistoryPropertyTests StateTests.PropertyTests SchedulerTests.PropertyTests \
  SimulatorTests.VolumeSimulationTests SimulatorTests.RolloutSimulationTests SimulatorTests.AutoscalerSimulationTests \
  RaftTests.HistoryTests
# These measure the host, use it up or need its mounts to stay as they are, so no other agent or task runs beside them.
EXCLUSIVE_SUITES := SupervisorTests.HogTests IntegrationTests.NeighbourTests SupervisorTests.CycleTests \
  IntegrationTests.AgentCycleTests SupervisorTests.SpareTests
# The longest of the others start first.
SLOW_SUITES := $(addprefix IntegrationTests.,TourTests \
  DockerConformanceTests AutoscalingTests OutageTests ClusterOperationTests ClusterTests ChaosTests DrainCommandTests ManualTests \
  NumericFieldTests IngressTests MeshExampleTests HookCrashTests PowerCutTests BatchChaosTests ImageJobTests ContainerJobTests StandbyTests TemplateRolloutTests VaultTests WorkloadIdentityTests) \
  ServerTests OracleTests HCLTests ClientTests CNITests TemplateEngineTests SupervisorTests.RaceTests

# `make test` leaves these to `make test-long NAME=slow`: they take long, and search at random or test code that seldom changes.
DEFERRED_SUITES := HCLTests.LinearTimeTests GossipTests.DetectionTests ReplicaTests.HistoryTests \
  $(addprefix SimulatorTests.,ClusterSimulationTests SimulationTests AutoscalerSimulationTests) \
  RaftTests.HistoryTests SchedulerTests.PreemptionSearchTests \
  $(addprefix SupervisorTests.,HogTests CycleTests RaceTests) \
  $(addprefix IntegrationTests.,TourTests ChaosTests BatchChaosTests PowerCutTests DiskFaultTests ClockFaultTests SoakTests \
  FailoverTests EnduranceTests AgentCycleTests HookCrashTests CSICrashTests NetworkLeakTests NumericFieldTests OutageTests \
  AutoscalingTests IngressTests FarClientTests MemberlistComparisonTests)
# Not in `make unit` and `make check`: each of them takes longer than all other unit tests together.
LONG_SUITES := $(COMPUTING_SUITES) ServerTests.DeploymentBehaviourTests ServerTests.DrainBehaviourTests HCLTests.LinearTimeTests

# A pattern for the suites and targets that a list names.
any_of = \b($(subst $() ,|,$(strip $(1))))\b
TEST_LOG = $(BUILD)/$@$(addprefix -,$(NAME)).log
RUN_SUITES = Tests/Support/run-tests.py $(TEST_BUNDLE) --log $(TEST_LOG) --processes $(or $(PARALLEL),4) \
  --split $(SPLIT_TARGETS) --computing $(COMPUTING_SUITES) --alone $(EXCLUSIVE_SUITES) --first $(SLOW_SUITES)

UI_TESTS = $(UI_PYTHON) Tests/UI/browser_tests.py $(DEBUG_FOLDER) --nginx $(UI_BUILD)/nginx/usr/sbin/nginx \
  --oidc-provider $(BUILD)/oidc-provider/bin/oidc-provider-mock

SMOKE_TESTS := Tests/Support/smoke-tests.txt
MUTANTS := Tests/Simulation/Mutants/mutants.py
BASE := main

check: ## before a commit: test what the changes since BASE (main) can affect, and run the smoke tests; as root
	@$(MUTANTS) check
	@Tests/Support/check.py --base '$(BASE)' --swift $(SWIFT) --long $(LONG_SUITES) $(DEFERRED_SUITES) -- $(RUN_SUITES) --also $(SMOKE_TESTS)

ifdef FILTER
test: selected-tests
	$(SWIFT_TEST) $(TEST_FLAGS) --filter '$(FILTER)'
else
# The smoke tests would run anyway. They are named so that CI fails if one has gone.
test: packages-test build-tests test-tools ## build and run the tests, as root also those that need it; FILTER=regex selects suites or tests
	$(RUN_SUITES) --skip '$(call any_of,$(DEFERRED_SUITES))' --also $(SMOKE_TESTS) --browser '$(UI_TESTS)'
endif

unit: packages-unit build-tests ## the tests that need no root, agent or long simulation
	$(SWIFT_TEST) $(WIDTH) $(or $(PARALLEL),2) --skip '$(WAITING_TESTS)' $(addprefix --skip ,$(LONG_SUITES))

test-ui: packages-browser build $(UI_TEST_TOOLS) ## the web UI in Chromium against real agents; as root. UI_FILTER=text runs only matching tests
	$(UI_TESTS) $(if $(UI_FILTER),-k $(UI_FILTER))

# The lines of its output that begin with "isolation:" are its figures.
ISOLATION_TESTS := AttemptTests|ViewTests|HogTests|RaceTests|CycleTests|IsolationChecks|SeccompChecks|UserNamespaceChecks|OptionChecks|HandedOverChecks|SpareTests|IsolationMatrixTests|IsolationOptionsTests
test-isolation: integration-tests ## what tasks cannot do, tried from inside real tasks, each wall alone too; as root
	$(SWIFT_TEST) $(TEST_FLAGS) --filter '$(ISOLATION_TESTS)'

test-make: ## the makefiles, their scripts and .ci/run, with stand-ins for the compiler and apt
	python3 -B Tests/Support/test_make.py
	$(MUTANTS) check

test-gpu: packages-agents build-inputs ## on a host with an NVIDIA GPU: nvidia-smi and a CUDA copy in an exec task; as root
	@nvidia-smi -L || { echo "this host has no working NVIDIA GPU; 'make test' covers the plugin with a stand-in"; exit 1; }
	$(call debug_build,IntegrationTests,--build-tests)
	SERAI_GPU=1 $(RUN_TESTS) GPUHardwareTests

record-docker: packages-docker $(BENCH_NOMAD) $(DOCKERD) ## store Docker's answers again, after a change of the probe or its jobs; as root
	Tests/Conformance/Nomad/docker_view.py $(DEBUG_FOLDER) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS) --record
