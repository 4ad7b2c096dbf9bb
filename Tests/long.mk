# What takes too long for CI: the table of `make test-long NAME=…`. The Makefile describes its form.

# Without a NAME, every entry runs except those that others cover, and then every fuzzer.
COVERED_LONG_TESTS := nomad gpu-driver v2
LONG_TESTS ?= $(filter-out $(COVERED_LONG_TESTS),$(call names,long)) $(addprefix fuzz-,$(call names,fuzz))
RESUME_LONG_TESTS = Tests/Support/long-tests.py $(BUILD)/long $(LONG_TESTS) $(if $(LONG_MINUTES),--minutes $(LONG_MINUTES))

long.needs = integration-tests

long.slow.about = the suites that `make test` leaves out: chaos, endurance and searches, each in its short form
long.slow.needs = integration-tests test-tools
long.slow.run = $(RUN_SUITES) --only '$(call any_of,$(DEFERRED_SUITES))'

# --- Simulations

# In a folder of its own, so that it can be built while tests run. Unlike a release, it keeps the assertions.
BUILD_SIM := $(SWIFT_BUILD) $(RELEASE_FLAGS) -Xswiftc -assert-config -Xswiftc Debug --product serai-sim --scratch-path $(BUILD)/sim

long.sim.about = thousands of simulated clusters and runs of the consensus alone, with faults; what fails is printed shrunk, to replay
long.sim.needs = packages-build
define long.sim.run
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
endef

SAMPLED_SUITES := RaftTests|SimulatorTests|GossipTests|ReplicaTests|SchedulerTests|TemplateEngineTests|ServerTests.NodeNumbersTests
long.seeds.about = all seeds of the property tests and simulations, of which `make test` runs a sample
long.seeds.needs = packages-unit build-tests $(BUILD)/peers
long.seeds.run = SERAI_ALL_SEEDS=1 $(SWIFT_TEST) $(WIDTH) $(or $(PARALLEL),2) --filter '^($(SAMPLED_SUITES))'

SEARCH_DEPTH ?= 5
SEARCH_POLICIES := rolling canary autoRevert system systemCanary templates systemTemplates disconnect restart
long.sim-search.about = every history of SEARCH_DEPTH events, for one job on up to three nodes
long.sim-search.needs = packages-build
define long.sim-search.run
$(BUILD_SIM)
Tests/Support/run-simulations.sh $(BUILD)/sim/release/serai-sim \
  $(foreach policy,$(SEARCH_POLICIES),'search $(SEARCH_DEPTH) $(policy)')
endef

long.sim-mutants.about = proof that the checker can fail: past and deliberate faults, put into a copy of the sources
long.sim-mutants.needs = packages-build
define long.sim-mutants.run
$(MUTANTS) copy $(BUILD)
SERAI_TARGETS=serai-sim $(SWIFT_BUILD) $(RELEASE_FLAGS) --product serai-sim --package-path $(BUILD)/mutants
$(MUTANTS) verify $(BUILD)/mutants/.build/release/serai-sim
$(BUILD)/mutants/.build/release/serai-sim --bugs --seeds 1..20000
endef

TOUR_SECONDS ?= 120
TOUR := Tests/Simulation/Tour/tour.py $(DEBUG_FOLDER) --seconds $(TOUR_SECONDS)
PACKAGES.tour := $(PACKAGES.node) libfaketime
long.tour.about = a generated workload on real agents for TOUR_SECONDS
long.tour.needs = packages-tour build
long.tour.run = $(TOUR)

long.tour-nomad.about = the tour with a real Nomad
long.tour-nomad.needs = packages-tour build $(BENCH_NOMAD)
long.tour-nomad.run = $(TOUR) --nomad $(abspath $(BENCH_NOMAD))

PACKAGES.resolvers := $(PACKAGES.integration) golang-go musl-tools nginx
long.resolvers.about = the bridge's DNS relay with glibc, musl, Go, Java and nginx as clients
long.resolvers.needs = packages-resolvers build
long.resolvers.run = python3 -B Tests/Support/RealHost/relay.py $(abspath $(DEBUG_FOLDER))/serai --all

# --- Faults and endurance

long.failover.about = kill the leader of three and of five servers, and of etcd, 50 times each; print how long nobody could write
long.failover.needs = packages-agents build-tests $(BUILD)/peers
long.failover.run = SERAI_FAILOVER_ROUNDS=50 $(RUN_TESTS) FailoverTests

CHAOS_SECONDS ?= 300
long.chaos.about = three and five servers as processes in network namespaces, harmed for CHAOS_SECONDS each, failing disks, wrong clocks
long.chaos.run = SERAI_CHAOS_SECONDS=$(CHAOS_SECONDS) $(RUN_TESTS) 'ChaosTests|PowerCutTests|DiskFaultTests|ClockFaultTests'

SOAK_SECONDS ?= 600
long.soak.about = for SOAK_SECONDS each: no election while every core is busy, and nothing left of objects that come and go
long.soak.needs = integration-tests test-tools
long.soak.run = SERAI_SOAK_SECONDS=$(SOAK_SECONDS) $(RUN_TESTS) SoakTests

long.hang-ups.about = hang up 300 times on every route and RPC method; no task or descriptor may be left
long.hang-ups.needs = integration-tests test-tools
long.hang-ups.run = SERAI_ALL_SEEDS=1 $(RUN_TESTS) HangUpTests

SANITIZED_SUITES ?= ^IntegrationTests
# These measure the agent's memory, limit its address space, or preload a library that intercepts the sanitizer's calls.
# HostRootTests would see the file that ThreadSanitizer makes in /tmp.
UNSANITIZED_SUITES := HangUpTests SoakTests ServerMemoryTests TemplateMemoryTests AgentCycleTests ParseBudgetTests \
  ClockFaultTests OutageTests SetupClusterTests DiskFaultTests TourTests HostRootTests
RUN_SANITIZED = $(RUN_SUITES) --only '$(SANITIZED_SUITES)' --skip '$(call any_of,$(UNSANITIZED_SUITES))'
long.tsan.about = the integration tests with agents and commands under ThreadSanitizer
long.tsan.needs = integration-tests test-tools
define long.tsan.run
SERAI_TARGETS=serai $(SWIFT_BUILD) $(ONE_BUILD_FLAGS) --sanitize=thread -Xswiftc -DTHREAD_SANITIZER --scratch-path $(BUILD)/tsan
Tests/Support/sanitize.sh thread $(BUILD)/tsan/debug $(DEBUG_FOLDER) $(BUILD)/test-tsan $(RUN_SANITIZED)
endef

long.asan.about = the integration tests with the C code under AddressSanitizer
long.asan.needs = integration-tests test-tools
long.asan.run = Tests/Support/sanitize.sh address $(DEBUG_FOLDER) $(DEBUG_FOLDER) $(BUILD)/test-asan $(RUN_SANITIZED)

long.race.about = 10,000 starts while a neighbour swaps symbolic links in the task's directory
long.race.needs = packages-node build-tests
long.race.run = SERAI_RACE_ROUNDS=10000 $(SWIFT_TEST) $(TEST_FLAGS) --filter RaceTests

long.leak.about = 5,000 starts and stops, by hand and by jobs, with agent and supervisor killed at random; nothing may be left
long.leak.needs = packages-node build-tests release
long.leak.run = SERAI_LEAK_CYCLES=5000 SERAI_PROGRAMS=$(abspath $(BUILD)/dist) $(SWIFT_TEST) $(TEST_FLAGS) --filter CycleTests

NETWORK_ALLOCATIONS ?= 300
long.network-leaks.about = NETWORK_ALLOCATIONS bridge allocations with the agent killed at random and a simulated reboot
long.network-leaks.run = SERAI_NETWORK_ALLOCATIONS=$(NETWORK_ALLOCATIONS) $(RUN_TESTS) NetworkLeakTests

long.csi-crashes.about = kill client, server and plugin at each step of moving a CSI volume
long.csi-crashes.run = SERAI_CSI_ALL_CRASHES=1 $(RUN_TESTS) CSICrashTests

FAR_SECONDS ?= 300
long.far.about = a client behind 150 ms of delay each way and 1 % loss, for FAR_SECONDS
long.far.run = SERAI_FAR_SECONDS=$(FAR_SECONDS) $(RUN_TESTS) FarClientTests

long.volume-moves.about = move PostgreSQL under load, with kills and power cuts at each step, and with 2 GB; the same kills in backups and restores
long.volume-moves.run = SERAI_VOLUMES_LONG=1 $(RUN_TESTS) 'VolumeMoveTests|VolumeBackupTests'

long.mesh.about = the mesh without Consul, also renewals, outages, gateways and a native service
long.mesh.needs = integration-tests peers
long.mesh.run = SERAI_MESH_LONG=1 $(RUN_TESTS) BuiltInMeshTests

long.ingress.about = the documented Traefik job under load through five rolling updates
long.ingress.needs = integration-tests $(BUILD)/traefik $(BUILD)/pebble
long.ingress.run = SERAI_INGRESS_LONG=1 $(RUN_TESTS) IngressTests

PACKAGES.tutorials := $(PACKAGES.integration) postgresql python3-torch adminer php-cgi php-cli php-pgsql
long.tutorials.about = follow every tutorial of the manual, also the slow ones
long.tutorials.needs = packages-tutorials build-tests $(BUILD)/traefik
long.tutorials.run = SERAI_TUTORIALS_LONG=1 $(RUN_TESTS) TutorialTests

long.regions.about = two regions of three servers in network namespaces, with the link between them cut and healed
long.regions.run = SERAI_REGIONS=1 $(RUN_TESTS) FederationTests

long.numbers.about = more extreme values in every number of every route and RPC method
long.numbers.run = SERAI_ALL_SEEDS=1 SERAI_NUMERIC_ROUNDS=48 $(RUN_TESTS) NumericFieldTests

# The commit of the last release in CHANGELOG.md.
LAST_RELEASE := beacb9eb
RELEASED := $(BUILD)/released/$(LAST_RELEASE)
$(RELEASED): | packages-agents
	Tests/Support/Released/build.sh $(LAST_RELEASE) $@ $(SWIFT_BUILD) $(ONE_BUILD_FLAGS)

long.upgrade.about = build the last release, and upgrade a busy cluster of it one agent at a time
long.upgrade.needs = integration-tests $(BUILD)/vault $(RELEASED)
long.upgrade.run = SERAI_RELEASED=$(abspath $(RELEASED)) $(RUN_TESTS) 'MixedClusterTests|RollingUpgradeTests|UnfinishedWorkUpgradeTests'

# --- Comparisons with other implementations

long.oracles.about = four times as many generated cases beside the reference implementations in SERAI_ORACLES
long.oracles.needs = packages-unit build-inputs
define long.oracles.run
@[ -d "$$SERAI_ORACLES" ] || { echo "SERAI_ORACLES must name the folder with the built oracles"; exit 1; }
$(call debug_build,,--build-tests)
SERAI_ORACLE_ALL_CASES=1 $(RUN_TESTS) '^OracleTests[.]'
endef

long.nomad.about = cni-nomad, jobs-nomad and nulls-nomad. Nomad is the one in PATH, NOMAD=/path or conda-forge's
long.nomad.needs = $(long.cni-nomad.needs) $(long.jobs-nomad.needs)
long.nomad.run = $(long.cni-nomad.run)$(NEWLINE)$(long.jobs-nomad.run)$(NEWLINE)$(long.nulls-nomad.run)

long.jobs-nomad.about = the same jobs, API requests and commands on Serai and on Nomad
long.jobs-nomad.needs = packages-integration build-agent $(BENCH_NOMAD)
long.jobs-nomad.run = Tests/Conformance/Nomad/compare.py $(abspath $(DEBUG_FOLDER))/serai --nomad $(abspath $(BENCH_NOMAD))

long.nulls-nomad.about = no answer has a null where Nomad's has an object or a list
long.nulls-nomad.needs = $(long.jobs-nomad.needs)
long.nulls-nomad.run = Tests/Conformance/Nomad/nulls.py $(abspath $(DEBUG_FOLDER))/serai --nomad $(abspath $(BENCH_NOMAD))

long.cni-nomad.about = a bridge job on Nomad with only our CNI plugins
long.cni-nomad.needs = packages-node $(BENCH_NOMAD)
define long.cni-nomad.run
$(call debug_build,serai-cni)
Tests/Conformance/CNI/under-nomad.sh $(DEBUG_FOLDER)/serai-cni $(BENCH_NOMAD)
endef

long.acl-nomad.about = the same policies and requests on Serai and on Nomad, then Nomad's acl commands on Serai
long.acl-nomad.needs = packages-unit build-agent $(BENCH_NOMAD)
define long.acl-nomad.run
Tests/Conformance/Nomad/acl_matrix.py $(DEBUG_FOLDER) --nomad $(BENCH_NOMAD)
Tests/Conformance/Nomad/acl_commands.py $(DEBUG_FOLDER) --nomad $(BENCH_NOMAD)
endef

long.metrics-nomad.about = the same work on Serai and on Nomad, then their metrics and events compared
long.metrics-nomad.needs = packages-agents build-agent $(BENCH_NOMAD)
long.metrics-nomad.run = Tests/Conformance/Nomad/telemetry.py $(DEBUG_FOLDER) --nomad $(BENCH_NOMAD)

long.regions-nomad.about = the same commands and requests in two regions of Serai and of Nomad
long.regions-nomad.needs = packages-agents build-agent $(BENCH_NOMAD)
long.regions-nomad.run = Tests/Conformance/Nomad/regions.py $(DEBUG_FOLDER) --nomad $(BENCH_NOMAD)

long.plugins.about = the same external plugins on Serai and on Nomad
long.plugins.needs = packages-node build $(BENCH_NOMAD)
long.plugins.run = Tests/Conformance/Nomad/plugins.py $(DEBUG_FOLDER)/serai $(BENCH_NOMAD)

long.docker.about = what docker tasks see on Serai and on Nomad with Docker
long.docker.needs = packages-docker build $(BENCH_NOMAD) $(DOCKERD)
long.docker.run = Tests/Conformance/Nomad/docker_view.py $(DEBUG_FOLDER) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

long.gvisor.about = the container tests under gVisor, where only its documented differences may fail them
long.gvisor.needs = integration-tests $(BUILD)/registry
long.gvisor.run = Tests/Conformance/GVisor/run.sh $(TEST_BUNDLE) $(TEST_LOG)

# --- GPUs

long.gpu-driver.about = NVIDIA's real NVML and nvidia-smi in tasks, on a stand-in kernel module
long.gpu-driver.needs = packages-integration build $(BUILD)/nvidia/bin/nvidia-smi
long.gpu-driver.run = Tests/Support/NVML/real_driver.py $(DEBUG_FOLDER) $(BUILD)/nvidia

OLLAMAS := $(BUILD)/ollama/bin/ollama $(BUILD)/ollama-cuda/bin/ollama
long.gpu-programs.about = gpu-driver, then pynvml and Ollama's GPU discovery in tasks, on the stand-in
long.gpu-programs.needs = $(long.gpu-driver.needs) $(OLLAMAS)
define long.gpu-programs.run
$(long.gpu-driver.run)
Tests/Support/NVML/real_programs.py $(DEBUG_FOLDER) $(BUILD)/nvidia/python $(BUILD)/ollama $(BUILD)/ollama-cuda
endef

PACKAGES.debuggers := $(PACKAGES.integration) gdb strace
long.debuggers.about = py-spy, gdb, strace, jcmd and jhsdb in tasks of each driver and network mode
long.debuggers.needs = packages-debuggers build $(BUILD)/py-spy
long.debuggers.run = python3 -B Tests/Support/RealHost/debuggers.py $(DEBUG_FOLDER)/serai $(BUILD)/py-spy/bin/py-spy

PACKAGES.pytorch := $(PACKAGES.integration) python3-torch python3-distributed
long.pytorch.about = PyTorch on two nodes as a job and by `task run -nodes`, without and with stand-in GPUs, and Dask with a leader
long.pytorch.needs = packages-pytorch build-tests test-tools
long.pytorch.run = SERAI_PYTORCH=1 $(RUN_TESTS) GangJobTests

# --- Other hosts. No virtual machine needs KVM; GUEST_ACCEL=kvm uses it.

GUEST_ACCEL ?= tcg,thread=multi
GUEST_ROOT ?= $(BUILD)/guest/root
GUEST_CGROUPS ?= v2 hybrid v1
PACKAGES.guest := $(PACKAGES.agents) qemu-system-x86 mmdebstrap kmod cpio
long.install.about = install, restart, upgrade, reboot and purge the package in a Debian guest, for each of GUEST_CGROUPS
long.install.needs = packages-guest deb
long.install.run = ACCEL=$(GUEST_ACCEL) Tests/Hosts/Install/run.sh $(DEB) $(GUEST_ROOT) $(BUILD)/guest $(GUEST_CGROUPS)

HOSTS ?= 5.10 5.10-v1 5.15 6.1 6.12 selinux apparmor extras small arm64 arm64-16k
# A folder with the packages of both architectures. Unless it is given, `make dist` builds them.
HOSTS_PACKAGES ?=
# Kernels and roots are kept here between runs, beside the logs.
HOSTS_FOLDER ?= $(BUILD)/guest
PACKAGES.hosts := $(PACKAGES.guest) qemu-system-arm systemd default-jdk-headless
long.hosts.about = a tour of jobs and faults on Linux 5.10, 6.1 and 6.12, under SELinux and AppArmor and on arm64, for each of HOSTS
long.hosts.needs = packages-hosts $(if $(HOSTS_PACKAGES),,dist)
long.hosts.run = ACCEL=$(GUEST_ACCEL) Tests/Hosts/Kernels/run.sh $(or $(HOSTS_PACKAGES),$(DIST)) $(HOSTS_FOLDER) $(HOSTS)

TERRAFORM ?= $(BUILD)/terraform/bin/terraform
TERRAFORM_PLUGINS ?= $(BUILD)/terraform/plugins
PACKAGES.terraform := $(PACKAGES.guest) openssh-client python3-botocore
long.terraform.about = apply docs/examples/terraform-aws on moto, and boot a server and a client from its user data
long.terraform.needs = packages-terraform deb $(TERRAFORM) $(MOTO)
define long.terraform.run
Tests/Hosts/Cloud/make-root.sh $(DEB) $(BUILD)/guest/cloud-root
unshare --net Tests/Hosts/Cloud/deploy.py --terraform $(TERRAFORM) --plugins $(TERRAFORM_PLUGINS) --package $(DEB) \
  --root $(BUILD)/guest/cloud-root --accel $(GUEST_ACCEL) --logs $(BUILD)/guest
endef

# A folder that `make dist` wrote. Unless it is given, that is run.
DIST_PACKAGES ?=
PACKAGES.old-host := $(PACKAGES.agents) mmdebstrap rpm libarchive-tools
long.packages.about = install each package, and `make install` from a clone, in a root with glibc 2.34, and run the example job
long.packages.needs = packages-old-host $(if $(DIST_PACKAGES),,dist) $(OLD_GLIBC)
long.packages.run = PROGRAMS=$(abspath $(PROGRAMS)) Tests/Hosts/Packages/run.sh $(or $(DIST_PACKAGES),$(DIST)) $(OLD_GLIBC) $(BUILD)/old-host

long.old-libraries.about = the tests of what libraries do, on Debian 11's, with libcurl for GnuTLS and for OpenSSL
long.old-libraries.needs = integration-tests test-tools $(OLD_LIBRARIES)
long.old-libraries.run = Tests/Hosts/Packages/other-libraries.sh $(OLD_LIBRARIES) $(TEST_BUNDLE)

# Fetched for each run, because sid changes daily.
NEW_LIBRARIES := $(BUILD)/debian-sid
long.new-libraries.about = the same tests as old-libraries, on today's libraries of Debian sid
long.new-libraries.needs = integration-tests test-tools
define long.new-libraries.run
rm -rf $(NEW_LIBRARIES)
debian/build/fetch.sh $(NEW_LIBRARIES) sid $(ARCH) libsqlite3-0 libseccomp2 libcap2 libnl-3-200 zlib1g libgnutls30t64 \
  libmicrohttpd12t64 libcurl3t64-gnutls libcurl4t64 libarchive13t64 libnghttp2-14 libyaml-0-2 libcrypt1 openssl
Tests/Hosts/Packages/other-libraries.sh $(NEW_LIBRARIES)/usr/lib/$(MACHINE)-linux-gnu $(TEST_BUNDLE)
endef
