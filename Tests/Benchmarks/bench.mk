# The table of `make bench NAME=…`. The Makefile describes its form.
# Each benchmark makes a release build first; most skip that if BENCH_PROGRAMS names a folder with the programs.
BENCH_RELEASE := $(if $(BENCH_PROGRAMS),,release)
BENCH_PROGRAMS ?= $(BUILD)/dist

bench.needs = packages-agents $(BENCH_RELEASE)

# ROUNDS=50 shortens `floors`, and PARTS="starts commands" selects from:
# starts roots commands density logs evaluations commits heartbeats million encoding.
ROUNDS ?= 500
PARTS ?=
BENCH := $(BUILD)/bench
# The Swift toolchain brings it.
BENCH_CC ?= clang
PACKAGES.floors := $(PACKAGES.agents) crun runc bubblewrap etcd-server
define floors
CC='$(BENCH_CC)' Tests/Benchmarks/programs/build.sh $(BENCH)
$(RELEASE_BUILD) --product serai-bench
$(RELEASE_BUILD) --product codec-bench
install $(BUILD)/release/serai-bench $(BUILD)/release/codec-bench $(BENCH)/
$(BENCH)/serai-bench $(abspath $(BUILD)/dist) $(abspath $(BENCH)) $(ROUNDS) $(1)
endef

bench.floors.about = task starts, memory, logs and writes beside crun, etcd and the kernel's floor
bench.floors.needs = packages-floors release
bench.floors.run = $(call floors,$(PARTS))

bench.raft.about = writes a second and latency of one and three servers, beside etcd on the same disk
bench.raft.needs = $(bench.floors.needs)
bench.raft.run = $(call floors,commits)

bench.nomad.about = task starts, memory, registering and listing jobs beside Nomad
bench.nomad.needs = packages-agents $(BENCH_RELEASE) $(BENCH_NOMAD)
bench.nomad.run = Tests/Benchmarks/nomad.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

bench.calls.about = the twenty most common API calls with 10,000 jobs, beside Nomad
bench.calls.needs = packages-agents $(BENCH_RELEASE) $(BENCH_NOMAD)
bench.calls.run = Tests/Benchmarks/calls.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

bench.wide.about = every command and route with a small and a large state, beside Nomad
bench.wide.needs = packages-agents $(BENCH_RELEASE) $(BENCH_NOMAD)
bench.wide.run = Tests/Benchmarks/wide.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

EARLIER ?= $(LAST_RELEASE)
EARLIER_PROGRAMS := $(BUILD)/released/optimised/$(EARLIER)
$(EARLIER_PROGRAMS): | packages-agents
	BUILT_IN=dist Tests/Support/Released/build.sh $(EARLIER) $@ env -u SERAI_TARGETS -u MAKEFLAGS make release

bench.release.about = CPU time beside the last release, or beside EARLIER=commit
bench.release.needs = packages-agents release $(EARLIER_PROGRAMS)
define bench.release.run
$(RELEASE_BUILD) --product serai-bench
Tests/Benchmarks/release.py $(BUILD)/dist --earlier $(EARLIER_PROGRAMS) --player $(BUILD)/release/serai-bench
endef

bench.writer.about = starts and stops beside a heavy writer, and on Nomad
bench.writer.needs = packages-node $(BENCH_RELEASE) $(BENCH_NOMAD)
bench.writer.run = Tests/Benchmarks/writer.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

PACKAGES.running := $(PACKAGES.agents) default-jdk-headless
bench.running.about = opening files, starting Python and a JVM, and DNS in a task, beside the bare host
bench.running.needs = packages-running $(BENCH_RELEASE)
define bench.running.run
Tests/Benchmarks/running.py $(BENCH_PROGRAMS)
Tests/Benchmarks/first_start.py $(BENCH_PROGRAMS)
endef

PACKAGES.timeline := $(PACKAGES.agents) linux-perf
bench.timeline.about = the steps of a task's start, from the request to execve
bench.timeline.needs = packages-timeline $(BENCH_RELEASE)
bench.timeline.run = Tests/Benchmarks/timeline.py $(BENCH_PROGRAMS)

bench.isolation.about = time from a start request to a task's first instruction
bench.isolation.needs = release-inputs
define bench.isolation.run
$(RELEASE_BUILD) --product isolation-bench
$(RELEASE_BUILD) --product serai-supervisor
cc -O2 -static -nostdlib -fno-stack-protector -o $(BUILD)/stamp Tests/Benchmarks/isolation-bench/stamp.c
$(BUILD)/release/isolation-bench $(CURDIR)/$(BUILD)/release/serai-supervisor $(BUILD)/stamp
endef

bench.acl.about = requests and task starts with ACLs off and on
bench.acl.run = Tests/Benchmarks/acl.py $(BENCH_PROGRAMS)

bench.logs.about = the index of log times, and searches by time in logs of up to 1 GB
bench.logs.run = Tests/Benchmarks/logs.py $(BENCH_PROGRAMS)

PACKAGES.backups := $(PACKAGES.agents) postgresql
bench.backups.about = the freeze of a backup and the time of a restore, with PostgreSQL at 2 GB under pgbench
bench.backups.needs = packages-backups $(BENCH_RELEASE)
bench.backups.run = Tests/Benchmarks/backups.py $(BENCH_PROGRAMS)

bench.sweep.about = a sweep of 10,000 rows until all are accepted
bench.sweep.run = Tests/Benchmarks/sweep.py $(BENCH_PROGRAMS)

bench.gpu.about = GPU fingerprint, idle polling and task start with a stand-in NVML
bench.gpu.run = Tests/Benchmarks/gpu.py $(BENCH_PROGRAMS)

bench.ui.about = bytes and time to the first job list beside Nomad's UI, and 10,000 allocations
bench.ui.needs = packages-browser $(BENCH_RELEASE) $(BENCH_NOMAD) $(UI_BUILD)/venv/complete
bench.ui.run = $(UI_PYTHON) Tests/Benchmarks/ui.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

# --- Scheduling

bench.cluster.about = three servers with up to 10,000 played nodes, and 100 real agents beside Nomad's
bench.cluster.needs = packages-agents release $(BENCH_NOMAD)
define bench.cluster.run
$(RELEASE_BUILD) --product serai-bench
Tests/Benchmarks/cluster.py $(BUILD)/dist --player $(BUILD)/release/serai-bench --nomad $(BENCH_NOMAD) $(CLUSTER_FLAGS)
endef

bench.scheduler.about = the scheduler on simulated clusters: placements a second, latency, preemption, failures, packing
bench.scheduler.needs = release-inputs
define bench.scheduler.run
$(RELEASE_BUILD) --product serai-scheduler-bench
$(BUILD)/release/serai-scheduler-bench b c d e f packing growth
$(BUILD)/release/serai-scheduler-bench a
$(BUILD)/release/serai-scheduler-bench a2
$(BUILD)/release/serai-scheduler-bench server
endef

PACKAGES.slurm := $(PACKAGES.agents) slurmctld slurmd slurm-client munge
bench.batch.about = a mix of batch jobs, a chain and one command beside Slurm and Nomad; a million queued tasks
bench.batch.needs = packages-slurm release $(BENCH_NOMAD)
define bench.batch.run
Tests/Benchmarks/batch.py $(BUILD)/dist --nomad $(BENCH_NOMAD) --slurm
$(RELEASE_BUILD) --product serai-scheduler-bench
$(BUILD)/release/serai-scheduler-bench arrays
$(BUILD)/release/serai-scheduler-bench dispatches
endef

# --- Networks

bench.cni.about = ADD and DEL beside the reference plugins, with 0 and 300 allocations present
bench.cni.needs = packages-node release-inputs $(BENCH_RELEASE)
define bench.cni.run
$(RELEASE_BUILD) --product cni-bench
$(BUILD)/release/cni-bench $(abspath $(BENCH_PROGRAMS))
endef

bench.bridge.about = a bridge job's first answer beside Nomad
bench.bridge.needs = packages-node $(BENCH_RELEASE) $(BENCH_NOMAD)
bench.bridge.run = Tests/Benchmarks/bridge.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

PACKAGES.policy := $(PACKAGES.agents) iperf3
bench.policy.about = what a network policy costs
bench.policy.needs = packages-policy $(BENCH_RELEASE)
bench.policy.run = Tests/Benchmarks/policy.py $(BENCH_PROGRAMS)

bench.proxy.about = the mesh's proxy beside `consul connect proxy`
bench.proxy.needs = packages-agents $(BENCH_RELEASE) $(BUILD)/consul
bench.proxy.run = unshare --net Tests/Benchmarks/proxy.py $(BENCH_PROGRAMS) --consul $(BUILD)/consul/usr/bin/consul

bench.private.about = what a private service adds to a round trip and to an allocation's memory
bench.private.needs = packages-agents $(BENCH_RELEASE)
bench.private.run = Tests/Benchmarks/private.py $(BENCH_PROGRAMS)

# --- Containers

bench.docker.about = container starts and memory beside Nomad with Docker
bench.docker.needs = packages-docker $(BENCH_RELEASE) $(BENCH_NOMAD) $(DOCKERD)
bench.docker.run = Tests/Benchmarks/docker.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

bench.update.about = downtime of a single instance in an update, beside Nomad with Docker
bench.update.needs = packages-docker $(BENCH_RELEASE) $(BENCH_NOMAD) $(DOCKERD)
bench.update.run = Tests/Benchmarks/update.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

# NEIGHBOURS='--setups strict --hogs cpu --rounds 3' shortens a run.
NEIGHBOURS ?=
bench.neighbours.about = a service's p99 latency beside each kind of hog, and on Nomad with Docker
bench.neighbours.needs = packages-docker $(BENCH_RELEASE) $(BENCH_NOMAD) $(DOCKERD)
bench.neighbours.run = Tests/Benchmarks/neighbours.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS) $(NEIGHBOURS)

# Where AppArmor is on, dockerd starts no container without its tools.
bench.neighbours-v2.about = the same in a guest with cgroup v2 and one core; without V2_ACCEL=kvm, its clock counts instructions
bench.neighbours-v2.needs = $(bench.neighbours.needs) $(SMALL_KERNEL)
bench.neighbours-v2.run = GUEST_ARGUMENTS=apparmor=0 GUEST_PACKAGES='$(PACKAGES.docker) python3 gcc libc6-dev e2fsprogs' \
  GUEST_FILES='Tests/Benchmarks $(BENCH_PROGRAMS) $(BENCH_NOMAD) $(DOCKER_PEERS)' \
  $(IN_GUEST) $(SMALL_KERNEL) $(HOSTS_FOLDER)/neighbours.log $(bench.neighbours.run)

PACKAGES.limits := $(PACKAGES.docker) runsc
bench.limits.about = what an enforced disk and gVisor add to a start, and that disk's throughput
bench.limits.needs = packages-limits $(BENCH_RELEASE) $(BUILD)/registry
bench.limits.run = Tests/Benchmarks/limits.py $(BENCH_PROGRAMS) --peers $(BUILD)/registry

# dockerd decompresses faster where it finds pigz.
PACKAGES.pull := $(PACKAGES.docker) pigz
bench.pull.about = a cold pull of 200 MB beside Docker's
bench.pull.needs = packages-pull $(BENCH_RELEASE) $(DOCKERD)
bench.pull.run = Tests/Benchmarks/pull.py $(BENCH_PROGRAMS) --peers $(DOCKER_PEERS)
