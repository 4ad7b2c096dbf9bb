# Every test target: the regular tests, then the parts of `make test-long`.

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

TEST_BUNDLE := $(abspath $(BUILD))/debug/seraiPackageTests.xctest
# Runs the tests that were built last. `swift test` would first load the package again.
SWIFT_TEST := $(TEST_BUNDLE) --testing-library swift-testing
RUN_TESTS := $(SWIFT_TEST) --no-parallel --filter

.PHONY: build-tests build-agent integration-tests
build-tests: build-inputs
	$(DEBUG_BUILD) --build-tests

build-agent: build-inputs
	SERAI_TARGETS=serai,serai-supervisor $(DEBUG_BUILD)

integration-tests: packages-integration build-tests

# --- The regular tests

# How many tests run at a time: 4 in `make test`, and 6 while the CPUs have time to spare; otherwise 1. More would miss deadlines.
PARALLEL ?=
WIDTH = --experimental-maximum-parallelization-width
TEST_FLAGS ?= $(if $(PARALLEL),$(WIDTH) $(PARALLEL),--no-parallel)
WAITING_TESTS := ^(IntegrationTests|SupervisorTests|ClientTests|CNITests|ProxyTests)[.]
# Each suite of these targets gets a process of its own.
SPLIT_TARGETS := IntegrationTests SupervisorTests
# Simulations and searches do not depend on the clock, so they run at low priority while those tests wait, the longest first.
COMPUTING_SUITES := RaftTests.StoredScenarioTests RaftTests.SmallHistoryTests RaftTests.PromiseSimulationTests \
  RaftTests.ClusterSimulationTests GossipTests.DetectionTests ReplicaTests.HistoryTests RaftTests.SimulationTests \
  SchedulerTests.PreemptionSearchTests SchedulerTests.HistoryPropertyTests StateTests.PropertyTests SchedulerTests.PropertyTests \
  IsolationTests.FilterCompactionTests RaftTests.VolumeSimulationTests RaftTests.RolloutSimulationTests AutoscalerTests.AutoscalerSimulationTests RaftTests.HistoryTests
# These measure the host, use it up or need its mounts to stay as they are, so no other agent or task runs beside them.
EXCLUSIVE_SUITES := SupervisorTests.HogTests IntegrationTests.NeighbourTests SupervisorTests.CycleTests \
  IntegrationTests.AgentCycleTests SupervisorTests.SpareTests
# The longest of the others start first.
SLOW_SUITES := $(addprefix IntegrationTests.,TourTests \
  DockerConformanceTests AutoscalingTests OutageTests ClusterOperationTests ClusterTests ChaosTests DrainCommandTests ManualTests \
  NumericFieldTests IngressTests MeshExampleTests HookCrashTests PowerCutTests BatchChaosTests ImageJobTests ContainerJobTests StandbyTests TemplateRolloutTests VaultTests WorkloadIdentityTests) \
  ServerTests OracleTests HCLTests ClientTests CNITests TemplateEngineTests SupervisorTests.RaceTests

# Only `make test-slow` runs these: they take long, and search at random or test code that seldom changes.
DEFERRED_SUITES := HCLTests.LinearTimeTests GossipTests.DetectionTests ReplicaTests.HistoryTests \
  $(addprefix RaftTests.,ClusterSimulationTests SimulationTests HistoryTests) SchedulerTests.PreemptionSearchTests \
  IsolationTests.FilterCompactionTests AutoscalerTests.AutoscalerSimulationTests \
  $(addprefix SupervisorTests.,HogTests CycleTests RaceTests) \
  $(addprefix IntegrationTests.,TourTests ChaosTests BatchChaosTests PowerCutTests DiskFaultTests ClockFaultTests SoakTests \
  FailoverTests EnduranceTests AgentCycleTests HookCrashTests CSICrashTests NetworkLeakTests NumericFieldTests OutageTests \
  AutoscalingTests IngressTests FarClientTests MemberlistComparisonTests)

# A pattern for the suites and targets that a list names.
any_of = \b($(subst $() ,|,$(strip $(1))))\b
RUN_SUITES = Tests/Support/run-tests.py $(TEST_BUNDLE) --log $(BUILD)/$@.log --processes $(or $(PARALLEL),4) \
  --split $(SPLIT_TARGETS) --computing $(COMPUTING_SUITES) --alone $(EXCLUSIVE_SUITES) --first $(SLOW_SUITES)

UI_TESTS = $(UI_PYTHON) Tests/UI/browser_tests.py $(BUILD)/debug --nginx $(UI_BUILD)/nginx/usr/sbin/nginx \
  --oidc-provider $(BUILD)/oidc-provider/bin/oidc-provider-mock

ifdef FILTER
# Package.swift leaves out the other test targets; with no match it builds all.
FILTER_TARGETS := $(shell Tests/Support/matching-targets.sh '$(FILTER)')
# What some test targets need besides the group `unit`.
NEEDS.IntegrationTests := packages-integration test-tools
NEEDS.SupervisorTests := packages-integration
NEEDS.CNITests := packages-node
NEEDS.RaftTests := $(BUILD)/peers
NEEDS.ArtifactTests := $(MOTO)
NEEDS.NVIDIATests := $(BUILD)/nvidia
test: $(foreach target,$(or $(FILTER_TARGETS),IntegrationTests),$(NEEDS.$(target))) packages-unit build-inputs
	$(if $(FILTER_TARGETS),SERAI_TARGETS=$(shell echo $(FILTER_TARGETS) | tr ' ' ,)) $(DEBUG_BUILD) --build-tests
	$(SWIFT_TEST) $(TEST_FLAGS) --filter '$(FILTER)'
else
test: packages-test build-tests test-tools ## build and run the tests, as root also those that need it; FILTER=regex selects suites or tests
	$(RUN_SUITES) --skip '$(call any_of,$(DEFERRED_SUITES))' --browser '$(UI_TESTS)'
endif

# Not in `make unit`: each of them takes longer than all the others together.
LONG_SUITES := $(COMPUTING_SUITES) ServerTests.DeploymentBehaviourTests ServerTests.DrainBehaviourTests HCLTests.LinearTimeTests
unit: packages-unit build-tests ## tests that need neither root nor a running agent nor long simulations: under a minute on two free cores, once built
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

# --- The long tests

FUZZ_SOURCES := $(wildcard Tests/Fuzz/*/*.swift)
FUZZ_TARGETS := $(shell echo $(patsubst Tests/Fuzz/%/,fuzz-%,$(dir $(FUZZ_SOURCES))) | tr A-Z a-z)
LONG_TESTS ?= test-slow sim sim-search sim-mutants test-seeds tour tour-nomad test-resolvers test-debuggers \
  failover chaos soak hang-ups test-tsan test-asan race leak test-mesh test-ingress test-regions test-numbers test-oracles csi-crashes network-leaks test-far \
  test-jobs-nomad test-cni-nomad test-acl-nomad test-metrics-nomad test-regions-nomad test-plugins test-docker test-gvisor test-tutorials volume-moves \
  test-gpu-programs test-pytorch test-upgrade test-old-libraries test-packages $(V2_TARGETS) test-install test-hosts test-terraform $(FUZZ_TARGETS)
test-long: ## what takes too long for CI; resumes where it stopped. LONG_TESTS selects parts, LONG_MINUTES limits a sitting; as root
	@Tests/Support/long-tests.py $(BUILD)/long $(LONG_TESTS) $(if $(LONG_MINUTES),--minutes $(LONG_MINUTES))

test-slow: integration-tests test-tools ## the suites that `make test` leaves out: chaos, endurance and searches, each in its short form; as root
	$(RUN_SUITES) --only '$(call any_of,$(DEFERRED_SUITES))'

# --- Simulations

# In a folder of its own, so that it can be built while tests run. Unlike a release, it keeps the assertions.
BUILD_SIM := $(RELEASE_BUILD) -Xswiftc -assert-config -Xswiftc Debug --product serai-sim --scratch-path $(BUILD)/sim

sim: packages-build ## thousands of simulated clusters and runs of the consensus alone, with faults; what fails is printed shrunk, to replay
	$(BUILD_SIM)
	Tests/Support/run-simulations.sh $(BUILD)/sim/release/serai-sim \
	  '--combined --seeds 1..2000' \
	  '--seeds 1..1200' \
	  '--seeds 1201..2000' \
	  '--rollouts --seeds 1..500' \
	  '--quotas --seeds 1..200' \
	  '--registers --seeds 1..2000' \
	  '--elections --seeds 1..2000' \
	  '--minority --seeds 1..1000' \
	  '--autoscaler --seeds 1..2000'

SAMPLED_SUITES := RaftTests|GossipTests|ReplicaTests|SchedulerTests|TemplateEngineTests|ServerTests.NodeNumbersTests
test-seeds: packages-unit build-tests $(BUILD)/peers ## all seeds of the property tests and simulations, of which `make test` runs a sample
	SERAI_ALL_SEEDS=1 $(SWIFT_TEST) $(WIDTH) $(or $(PARALLEL),2) --filter '^($(SAMPLED_SUITES))'

sim-bugs: packages-build ## proof that the simulator can fail: every deliberate mistake, and the seeds until it is caught
	$(SWIFT) build -c release --product serai-sim --scratch-path $(BUILD)/bugs -Xswiftc -DDELIBERATE_BUGS
	$(BUILD)/bugs/release/serai-sim --bugs --seeds 1..20000

SEARCH_DEPTH ?= 5
sim-search: packages-build ## every history of SEARCH_DEPTH events, for one job on up to three nodes
	$(BUILD_SIM)
	Tests/Support/run-simulations.sh $(BUILD)/sim/release/serai-sim \
	  $(foreach policy,rolling canary autoRevert system systemCanary,'search $(SEARCH_DEPTH) $(policy)')

MUTANTS := Tests/Simulation/Mutants/mutants.py
sim-mutants: packages-build ## proof that the checker can fail: past faults of the scheduler, put back into a copy of the sources
	$(MUTANTS) copy $(BUILD)
	SERAI_TARGETS=serai-sim $(RELEASE_BUILD) --product serai-sim --package-path $(BUILD)/mutants
	$(MUTANTS) verify $(BUILD)/mutants/.build/release/serai-sim

TOUR_SECONDS ?= 120
TOUR := Tests/Simulation/Tour/tour.py $(BUILD)/debug --seconds $(TOUR_SECONDS)
PACKAGES.tour := $(PACKAGES.node) libfaketime
tour: packages-tour build ## a generated workload on real agents for TOUR_SECONDS; as root
	$(TOUR)

tour-nomad: packages-tour build $(BENCH_NOMAD) ## the same tour with a real Nomad; as root
	$(TOUR) --nomad $(abspath $(BENCH_NOMAD))

.PHONY: test-resolvers
PACKAGES.resolvers := $(PACKAGES.integration) golang-go musl-tools nginx
test-resolvers: packages-resolvers build ## the bridge's DNS relay with glibc, musl, Go, Java and nginx as clients; as root
	python3 -B Tests/Support/RealHost/relay.py $(abspath $(BUILD))/debug/serai --all

# --- Faults and endurance

failover: packages-agents build-tests $(BUILD)/peers ## kill the leader of three and of five servers, and of etcd, 50 times each; print how long nobody could write
	SERAI_FAILOVER_ROUNDS=50 $(RUN_TESTS) FailoverTests

CHAOS_SECONDS ?= 300
chaos: integration-tests ## three and five servers as processes in network namespaces, harmed for CHAOS_SECONDS each, failing disks, wrong clocks; as root
	SERAI_CHAOS_SECONDS=$(CHAOS_SECONDS) $(RUN_TESTS) 'ChaosTests|PowerCutTests|DiskFaultTests|ClockFaultTests'

SOAK_SECONDS ?= 600
soak: integration-tests test-tools ## for SOAK_SECONDS each: no election while every core is busy, and nothing left of objects that come and go
	SERAI_SOAK_SECONDS=$(SOAK_SECONDS) $(RUN_TESTS) SoakTests

hang-ups: integration-tests test-tools ## hang up 300 times on every route and RPC method; no task or descriptor may be left; as root
	SERAI_ALL_SEEDS=1 $(RUN_TESTS) HangUpTests

SANITIZED_SUITES ?= ^IntegrationTests
# These measure jemalloc's heap, limit the agent's address space, or preload a library that intercepts the sanitizer's calls.
# HostRootTests would see the file that ThreadSanitizer makes in /tmp.
UNSANITIZED_SUITES := HangUpTests SoakTests TemplateMemoryTests AgentCycleTests ParseBudgetTests \
  ClockFaultTests OutageTests SetupClusterTests DiskFaultTests TourTests HostRootTests
RUN_SANITIZED = $(RUN_SUITES) --only '$(SANITIZED_SUITES)' --skip '$(call any_of,$(UNSANITIZED_SUITES))'
test-tsan: integration-tests test-tools ## the integration tests with agents and commands under ThreadSanitizer; as root
	SERAI_TARGETS=serai $(SWIFT_BUILD) $(ONE_BUILD_FLAGS) --sanitize=thread -Xswiftc -DTHREAD_SANITIZER --scratch-path $(BUILD)/tsan
	Tests/Support/sanitize.sh thread $(BUILD)/tsan/debug $(BUILD)/debug $(BUILD)/$@ $(RUN_SANITIZED)

test-asan: integration-tests test-tools ## the integration tests with the C code under AddressSanitizer; as root
	Tests/Support/sanitize.sh address $(BUILD)/debug $(BUILD)/debug $(BUILD)/$@ $(RUN_SANITIZED)

race: packages-node build-tests ## 10,000 starts while a neighbour swaps symbolic links in the task's directory
	SERAI_RACE_ROUNDS=10000 $(SWIFT_TEST) $(TEST_FLAGS) --filter RaceTests

leak: packages-node build-tests release ## 5,000 starts and stops, by hand and by jobs, with agent and supervisor killed at random; nothing may be left
	SERAI_LEAK_CYCLES=5000 SERAI_PROGRAMS=$(abspath $(BUILD)/dist) $(SWIFT_TEST) $(TEST_FLAGS) --filter CycleTests

NETWORK_ALLOCATIONS ?= 300
network-leaks: integration-tests ## NETWORK_ALLOCATIONS bridge allocations with the agent killed at random and a simulated reboot; as root
	SERAI_NETWORK_ALLOCATIONS=$(NETWORK_ALLOCATIONS) $(RUN_TESTS) NetworkLeakTests

csi-crashes: integration-tests ## kill client, server and plugin at each step of moving a CSI volume; as root
	SERAI_CSI_ALL_CRASHES=1 $(RUN_TESTS) CSICrashTests

FAR_SECONDS ?= 300
test-far: integration-tests ## a client behind 150 ms of delay each way and 1 % loss, for FAR_SECONDS; as root
	SERAI_FAR_SECONDS=$(FAR_SECONDS) $(RUN_TESTS) FarClientTests

volume-moves: integration-tests ## move PostgreSQL under load, with kills and power cuts at each step, and with 2 GB; as root
	SERAI_VOLUMES_LONG=1 $(RUN_TESTS) VolumeMoveTests

test-mesh: integration-tests peers ## the mesh without Consul, also renewals, outages, gateways and a native service; as root
	SERAI_MESH_LONG=1 $(RUN_TESTS) BuiltInMeshTests

test-ingress: integration-tests $(BUILD)/traefik $(BUILD)/pebble ## the documented Traefik job under load through five rolling updates; as root
	SERAI_INGRESS_LONG=1 $(RUN_TESTS) IngressTests

PACKAGES.tutorials := $(PACKAGES.integration) postgresql python3-torch adminer php-cgi php-cli php-pgsql
test-tutorials: packages-tutorials build-tests $(BUILD)/traefik ## follow every tutorial of the manual, also the slow ones; as root
	SERAI_TUTORIALS_LONG=1 $(RUN_TESTS) TutorialTests

test-regions: integration-tests ## two regions of three servers in network namespaces, with the link between them cut and healed; as root
	SERAI_REGIONS=1 $(RUN_TESTS) FederationTests

test-numbers: integration-tests ## more extreme values in every number of every route and RPC method; as root
	SERAI_ALL_SEEDS=1 SERAI_NUMERIC_ROUNDS=48 $(RUN_TESTS) NumericFieldTests

# The commit of the last release in CHANGELOG.md.
LAST_RELEASE := beacb9eb
RELEASED := $(BUILD)/released/$(LAST_RELEASE)
$(RELEASED): | packages-agents
	Tests/Support/Released/build.sh $(LAST_RELEASE) $@ $(SWIFT_BUILD) $(ONE_BUILD_FLAGS)

test-upgrade: integration-tests $(BUILD)/vault $(RELEASED) ## build the last release, and upgrade a busy cluster of it one agent at a time; as root
	SERAI_RELEASED=$(abspath $(RELEASED)) $(RUN_TESTS) 'MixedClusterTests|RollingUpgradeTests|UnfinishedWorkUpgradeTests'

# --- Comparisons with other implementations

test-oracles: packages-unit build-inputs ## four times as many generated cases beside the reference implementations in SERAI_ORACLES
	@[ -d "$$SERAI_ORACLES" ] || { echo "SERAI_ORACLES must name the folder with the built oracles"; exit 1; }
	$(DEBUG_BUILD) --build-tests
	SERAI_ORACLE_ALL_CASES=1 $(RUN_TESTS) '^OracleTests[.]'

test-nomad: test-cni-nomad test-jobs-nomad ## Serai beside the Nomad in PATH, NOMAD=/path or conda-forge's; as root

test-jobs-nomad: packages-integration build-agent $(BENCH_NOMAD) ## the same jobs, API requests and commands on Serai and on Nomad; as root
	Tests/Conformance/Nomad/compare.py $(abspath $(BUILD))/debug/serai --nomad $(abspath $(BENCH_NOMAD))

test-cni-nomad: packages-node $(BENCH_NOMAD) ## a bridge job on Nomad with only our CNI plugins; as root
	$(DEBUG_BUILD) --product serai-cni
	Tests/Conformance/CNI/under-nomad.sh $(BUILD)/debug/serai-cni $(BENCH_NOMAD)

test-acl-nomad: packages-unit build-agent $(BENCH_NOMAD) ## the same policies and requests on Serai and on Nomad, then Nomad's acl commands on Serai; as root
	Tests/Conformance/Nomad/acl_matrix.py $(BUILD)/debug --nomad $(BENCH_NOMAD)
	Tests/Conformance/Nomad/acl_commands.py $(BUILD)/debug --nomad $(BENCH_NOMAD)

test-metrics-nomad: packages-agents build-agent $(BENCH_NOMAD) ## the same work on Serai and on Nomad, then their metrics and events compared; as root
	Tests/Conformance/Nomad/telemetry.py $(BUILD)/debug --nomad $(BENCH_NOMAD)

test-regions-nomad: packages-agents build-agent $(BENCH_NOMAD) ## the same commands and requests in two regions of Serai and of Nomad; as root
	Tests/Conformance/Nomad/regions.py $(BUILD)/debug --nomad $(BENCH_NOMAD)

test-plugins: packages-node build $(BENCH_NOMAD) ## the same external plugins on Serai and on Nomad; as root
	Tests/Conformance/Nomad/plugins.py $(BUILD)/debug/serai $(BENCH_NOMAD)

test-docker: packages-docker build $(BENCH_NOMAD) $(DOCKERD) ## what docker tasks see on Serai and on Nomad with Docker; as root
	Tests/Conformance/Nomad/docker_view.py $(BUILD)/debug --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

test-gvisor: integration-tests $(BUILD)/registry ## the container tests under gVisor, where only its documented differences may fail them; as root
	Tests/Conformance/GVisor/run.sh $(TEST_BUNDLE) $(BUILD)/$@.log

record-docker: packages-docker $(BENCH_NOMAD) $(DOCKERD) ## store Docker's answers again, after a change of the probe or its jobs; as root
	Tests/Conformance/Nomad/docker_view.py $(BUILD)/debug --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS) --record

# --- GPUs

test-gpu: packages-agents build-inputs ## on a host with an NVIDIA GPU: nvidia-smi and a CUDA copy in an exec task; as root
	@nvidia-smi -L || { echo "this host has no working NVIDIA GPU; 'make test' covers the plugin with a stand-in"; exit 1; }
	SERAI_TARGETS=IntegrationTests $(DEBUG_BUILD) --build-tests
	SERAI_GPU=1 $(RUN_TESTS) GPUHardwareTests

test-gpu-driver: packages-integration build $(BUILD)/nvidia/bin/nvidia-smi ## NVIDIA's real NVML and nvidia-smi in tasks, on a stand-in kernel module; as root
	Tests/Support/NVML/real_driver.py $(BUILD)/debug $(BUILD)/nvidia

OLLAMAS := $(BUILD)/ollama/bin/ollama $(BUILD)/ollama-cuda/bin/ollama
test-gpu-programs: test-gpu-driver $(OLLAMAS) ## that, then pynvml and Ollama's GPU discovery in tasks, on the stand-in; as root
	Tests/Support/NVML/real_programs.py $(BUILD)/debug $(BUILD)/nvidia/python $(BUILD)/ollama $(BUILD)/ollama-cuda

.PHONY: test-debuggers
PACKAGES.debuggers := $(PACKAGES.integration) gdb strace
test-debuggers: packages-debuggers build $(BUILD)/py-spy ## py-spy, gdb, strace, jcmd and jhsdb in tasks of each driver and network mode; as root
	python3 -B Tests/Support/RealHost/debuggers.py $(BUILD)/debug/serai $(BUILD)/py-spy/bin/py-spy

PACKAGES.pytorch := $(PACKAGES.integration) python3-torch python3-distributed
test-pytorch: packages-pytorch ## PyTorch on two nodes as a job and by `task run -nodes`, without and with stand-in GPUs, and Dask with a leader; as root
	SERAI_PYTORCH=1 $(MAKE) test FILTER=GangJobTests

# --- Other hosts. No virtual machine needs KVM; GUEST_ACCEL=kvm uses it.

GUEST_ACCEL ?= tcg,thread=multi
GUEST_ROOT ?= $(BUILD)/guest/root
GUEST_CGROUPS ?= v2 hybrid v1
PACKAGES.guest := $(PACKAGES.agents) qemu-system-x86 mmdebstrap kmod cpio
test-install: packages-guest deb ## install, restart, upgrade, reboot and purge the package in a Debian guest, for each of GUEST_CGROUPS; as root
	ACCEL=$(GUEST_ACCEL) Tests/Hosts/Install/run.sh $(DEB) $(GUEST_ROOT) $(BUILD)/guest $(GUEST_CGROUPS)

HOSTS ?= 5.10 5.10-v1 5.15 6.1 6.12 selinux apparmor extras small arm64 arm64-16k
# A folder with the packages of both architectures. Unless it is given, `make dist` builds them.
HOSTS_PACKAGES ?=
# Kernels and roots are kept here between runs, beside the logs.
HOSTS_FOLDER ?= $(BUILD)/guest
PACKAGES.hosts := $(PACKAGES.guest) qemu-system-arm systemd default-jdk-headless
test-hosts: packages-hosts $(if $(HOSTS_PACKAGES),,dist) ## a tour of jobs and faults on Linux 5.10, 6.1 and 6.12, under SELinux and AppArmor and on arm64, for each of HOSTS; as root
	ACCEL=$(GUEST_ACCEL) Tests/Hosts/Kernels/run.sh $(or $(HOSTS_PACKAGES),$(DIST)) $(HOSTS_FOLDER) $(HOSTS)

TERRAFORM ?= $(BUILD)/terraform/bin/terraform
TERRAFORM_PLUGINS ?= $(BUILD)/terraform/plugins
PACKAGES.terraform := $(PACKAGES.guest) openssh-client python3-botocore
test-terraform: packages-terraform deb $(TERRAFORM) $(MOTO) ## apply docs/examples/terraform-aws on moto, and boot a server and a client from its user data; as root
	Tests/Hosts/Cloud/make-root.sh $(DEB) $(BUILD)/guest/cloud-root
	unshare --net Tests/Hosts/Cloud/deploy.py --terraform $(TERRAFORM) --plugins $(TERRAFORM_PLUGINS) --package $(DEB) \
	  --root $(BUILD)/guest/cloud-root --accel $(GUEST_ACCEL) --logs $(BUILD)/guest

# A folder that `make dist` wrote. Unless it is given, that is run.
DIST_PACKAGES ?=
PACKAGES.old-host := $(PACKAGES.agents) mmdebstrap rpm libarchive-tools
test-packages: packages-old-host $(if $(DIST_PACKAGES),,dist) $(OLD_GLIBC) ## install each package, and `make install` from a clone, in a root with glibc 2.34, and run the example job; as root
	PROGRAMS=$(abspath $(PROGRAMS)) Tests/Hosts/Packages/run.sh $(or $(DIST_PACKAGES),$(DIST)) $(OLD_GLIBC) $(BUILD)/old-host

test-old-libraries: integration-tests test-tools $(OLD_LIBRARIES) ## the tests of what libraries do, on Debian 11's, with libcurl for GnuTLS and for OpenSSL; as root
	Tests/Hosts/Packages/old-libraries.sh $(OLD_LIBRARIES) $(BUILD)/debug/seraiPackageTests.xctest

include Tests/Hosts/cgroup-v2.mk

# --- Fuzzing: a target for each folder of Tests/Fuzz

FUZZ_SECONDS ?= 600
FUZZ_MEMORY ?= 2048
PACKAGES.fuzz := $(PACKAGES.build) jq
$(FUZZ_TARGETS): fuzz-%: packages-fuzz
	Tests/Fuzz/run.sh $* -max_total_time=$(FUZZ_SECONDS) -rss_limit_mb=$(FUZZ_MEMORY)

check-fuzz: build-tests ## compile every fuzz target against the debug modules, without linking or running it
	Tests/Fuzz/build.sh --check $(FUZZ_SOURCES)

fuzz-autoscaler: ## fuzzes scaling policies and answers of Prometheus for FUZZ_SECONDS
fuzz-catalog: ## fuzzes a client's reader of the catalog's stream for FUZZ_SECONDS
fuzz-cdi: ## fuzzes the GPU plugin's readers of CDI specs and /proc files for FUZZ_SECONDS
fuzz-cloud: ## fuzzes the XML of AWS's responses, profiles and retry_join entries for FUZZ_SECONDS
fuzz-cni: ## fuzzes CNI configurations, plugin results and the output of iptables-save for FUZZ_SECONDS
fuzz-consensus: ## fuzzes the messages between servers, and the core that gets them, for FUZZ_SECONDS
fuzz-consul: ## fuzzes the readers of Consul's answers for FUZZ_SECONDS
fuzz-diagnosis: ## fuzzes the readers of ELF headers, scripts and socket tables for FUZZ_SECONDS
fuzz-dns: ## fuzzes the reader and writer of DNS messages for FUZZ_SECONDS
fuzz-gossip: ## fuzzes the gossip core's packets and frames for FUZZ_SECONDS
fuzz-grpc: ## fuzzes the readers of gRPC responses and Protocol Buffers for FUZZ_SECONDS
fuzz-hcl: ## fuzzes the HCL module for FUZZ_SECONDS
fuzz-images: ## fuzzes image references, manifests, registry headers and layers for FUZZ_SECONDS; as root
fuzz-jwt: ## fuzzes JSON Web Tokens and key sets for FUZZ_SECONDS
fuzz-login: ## fuzzes auth methods, binding rules, claims and providers' documents for FUZZ_SECONDS
fuzz-plugins: ## fuzzes the messages and schemas of external plugins for FUZZ_SECONDS
fuzz-policy: ## fuzzes the parser of ACL policies for FUZZ_SECONDS
fuzz-proxy: ## fuzzes the proxy's filters of HTTP/1 and HTTP/2 for FUZZ_SECONDS
fuzz-records: ## fuzzes the binary and JSON readers of records for FUZZ_SECONDS
fuzz-supervisor: ## fuzzes the supervisor's inputs for FUZZ_SECONDS
fuzz-text: ## fuzzes cron expressions, time zone files and filters for FUZZ_SECONDS
fuzz-transfer: ## fuzzes both ends of the stream that copies disks and volumes for FUZZ_SECONDS
fuzz-transport: ## fuzzes the frames of RPC connections for FUZZ_SECONDS
