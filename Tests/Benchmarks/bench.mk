# The benchmarks. Each makes a release build first; most skip that if BENCH_PROGRAMS names a folder with the programs.
BENCH_RELEASE := $(if $(BENCH_PROGRAMS),,release)
BENCH_PROGRAMS ?= $(BUILD)/dist
BENCH_SUBJECTS := nomad calls bridge cni docker neighbours limits pull gpu acl ui floors update cluster batch release

# One after the other, also under `make -j`.
bench: ## release build, then every benchmark, beginning with the comparison with Nomad; as root
	for subject in $(if $(PARTS),floors,$(BENCH_SUBJECTS)); do $(MAKE) bench-$$subject || exit 1; done

# ROUNDS=50 shortens `make bench-floors`, and PARTS="starts commands" selects from:
# starts roots commands density logs evaluations commits heartbeats million encoding.
ROUNDS ?= 500
PARTS ?=
BENCH := $(BUILD)/bench
# The Swift toolchain brings it.
BENCH_CC ?= clang
PACKAGES.floors := $(PACKAGES.agents) crun runc bubblewrap etcd-server
bench-floors: packages-floors release ## task starts, memory, logs and writes beside crun, etcd and the kernel's floor; as root
	CC='$(BENCH_CC)' Tests/Benchmarks/programs/build.sh $(BENCH)
	$(RELEASE_BUILD) --product serai-bench
	$(RELEASE_BUILD) --product codec-bench
	install $(BUILD)/release/serai-bench $(BUILD)/release/codec-bench $(BENCH)/
	$(BENCH)/serai-bench $(abspath $(BUILD)/dist) $(abspath $(BENCH)) $(ROUNDS) $(PARTS)

bench-raft: PARTS = commits
bench-raft: bench-floors ## writes a second and latency of one and three servers, beside etcd on the same disk

bench-nomad: packages-agents $(BENCH_RELEASE) $(BENCH_NOMAD) ## task starts, memory, registering and listing jobs beside Nomad; as root
	Tests/Benchmarks/nomad.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

bench-calls: packages-agents $(BENCH_RELEASE) $(BENCH_NOMAD) ## the twenty most common API calls with 10,000 jobs, beside Nomad; as root
	Tests/Benchmarks/calls.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

EARLIER ?= $(LAST_RELEASE)
EARLIER_PROGRAMS := $(BUILD)/released/optimised/$(EARLIER)
$(EARLIER_PROGRAMS): | packages-agents
	BUILT_IN=dist Tests/Support/Released/build.sh $(EARLIER) $@ env -u SERAI_TARGETS -u MAKEFLAGS make release

bench-release: packages-agents release $(EARLIER_PROGRAMS) ## CPU time beside the last release, or beside EARLIER=commit; as root
	PKG_CONFIG_PATH=$(STATIC) $(RELEASE_BUILD) $(PORTABLE_FLAGS) --product serai-bench
	Tests/Benchmarks/release.py $(BUILD)/dist --earlier $(EARLIER_PROGRAMS) --player $(BUILD)/release/serai-bench

bench-writer: packages-node $(BENCH_RELEASE) $(BENCH_NOMAD) ## starts and stops beside a heavy writer, and on Nomad; as root
	Tests/Benchmarks/writer.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

PACKAGES.running := $(PACKAGES.agents) default-jdk-headless
bench-running: packages-running $(BENCH_RELEASE) ## opening files, starting Python and a JVM, and DNS in a task, beside the bare host; as root
	Tests/Benchmarks/running.py $(BENCH_PROGRAMS)
	Tests/Benchmarks/first_start.py $(BENCH_PROGRAMS)

PACKAGES.timeline := $(PACKAGES.agents) linux-perf
bench-timeline: packages-timeline $(BENCH_RELEASE) ## the steps of a task's start, from the request to execve; as root
	Tests/Benchmarks/timeline.py $(BENCH_PROGRAMS)

bench-isolation: packages-build ## time from a start request to a task's first instruction, as root
	$(RELEASE_BUILD) --product isolation-bench
	$(RELEASE_BUILD) --product serai-supervisor
	cc -O2 -static -nostdlib -fno-stack-protector -o $(BUILD)/stamp Tests/Benchmarks/isolation-bench/stamp.c
	$(BUILD)/release/isolation-bench $(CURDIR)/$(BUILD)/release/serai-supervisor $(BUILD)/stamp

bench-acl: packages-agents $(BENCH_RELEASE) ## requests and task starts with ACLs off and on; as root
	Tests/Benchmarks/acl.py $(BENCH_PROGRAMS)

bench-logs: packages-agents $(BENCH_RELEASE) ## the index of log times, and searches by time in logs of up to 1 GB; as root
	Tests/Benchmarks/logs.py $(BENCH_PROGRAMS)

bench-sweep: packages-agents $(BENCH_RELEASE) ## a sweep of 10,000 rows until all are accepted; as root
	Tests/Benchmarks/sweep.py $(BENCH_PROGRAMS)

bench-gpu: packages-agents $(BENCH_RELEASE) ## GPU fingerprint, idle polling and task start with a stand-in NVML; as root
	Tests/Benchmarks/gpu.py $(BENCH_PROGRAMS)

bench-ui: packages-browser $(BENCH_RELEASE) $(BENCH_NOMAD) $(UI_BUILD)/venv/complete ## bytes and time to the first job list beside Nomad's UI, and 10,000 allocations; as root
	$(UI_PYTHON) Tests/Benchmarks/ui.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

# --- Scheduling

bench-cluster: packages-agents release $(BENCH_NOMAD) ## three servers with up to 10,000 played nodes, and 100 real agents beside Nomad's; as root
	PKG_CONFIG_PATH=$(STATIC) $(RELEASE_BUILD) $(PORTABLE_FLAGS) --product serai-bench
	Tests/Benchmarks/cluster.py $(BUILD)/dist --player $(BUILD)/release/serai-bench --nomad $(BENCH_NOMAD) $(CLUSTER_FLAGS)

bench-scheduler: packages-build ## the scheduler on simulated clusters: placements a second, latency, preemption, failures, packing
	$(RELEASE_BUILD) --product serai-scheduler-bench
	$(BUILD)/release/serai-scheduler-bench b c d e f packing growth
	$(BUILD)/release/serai-scheduler-bench a
	$(BUILD)/release/serai-scheduler-bench a2
	$(BUILD)/release/serai-scheduler-bench server

PACKAGES.slurm := $(PACKAGES.agents) slurmctld slurmd slurm-client munge
bench-batch: packages-slurm release $(BENCH_NOMAD) ## a mix of batch jobs, a chain and one command beside Slurm and Nomad; a million queued tasks; as root
	Tests/Benchmarks/batch.py $(BUILD)/dist --nomad $(BENCH_NOMAD) --slurm
	PKG_CONFIG_PATH=$(STATIC) $(RELEASE_BUILD) $(PORTABLE_FLAGS) --product serai-scheduler-bench
	$(BUILD)/release/serai-scheduler-bench arrays
	$(BUILD)/release/serai-scheduler-bench dispatches

# --- Networks

bench-cni: packages-node $(BENCH_RELEASE) ## ADD and DEL beside the reference plugins, with 0 and 300 allocations present; as root
	$(RELEASE_BUILD) --product cni-bench
	$(BUILD)/release/cni-bench $(abspath $(BENCH_PROGRAMS))

bench-bridge: packages-node $(BENCH_RELEASE) $(BENCH_NOMAD) ## a bridge job's first answer beside Nomad; as root
	Tests/Benchmarks/bridge.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

PACKAGES.policy := $(PACKAGES.agents) iperf3
bench-policy: packages-policy $(BENCH_RELEASE) ## what a network policy costs; as root
	Tests/Benchmarks/policy.py $(BENCH_PROGRAMS)

bench-proxy: packages-agents $(BENCH_RELEASE) $(BUILD)/consul ## the mesh's proxy beside `consul connect proxy`; as root
	unshare --net Tests/Benchmarks/proxy.py $(BENCH_PROGRAMS) --consul $(BUILD)/consul/usr/bin/consul

# --- Containers

bench-docker: packages-docker $(BENCH_RELEASE) $(BENCH_NOMAD) $(DOCKERD) ## container starts and memory beside Nomad with Docker; as root
	Tests/Benchmarks/docker.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

bench-update: packages-docker $(BENCH_RELEASE) $(BENCH_NOMAD) $(DOCKERD) ## downtime of a single instance in an update, beside Nomad with Docker; as root
	Tests/Benchmarks/update.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

bench-neighbours: packages-docker $(BENCH_RELEASE) $(BENCH_NOMAD) $(DOCKERD) ## a service's p99 latency beside each kind of hog, and on Nomad with Docker; as root
	Tests/Benchmarks/neighbours.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

PACKAGES.limits := $(PACKAGES.docker) runsc
bench-limits: packages-limits $(BENCH_RELEASE) $(BUILD)/registry ## what an enforced disk and gVisor add to a start, and that disk's throughput; as root
	Tests/Benchmarks/limits.py $(BENCH_PROGRAMS) --peers $(BUILD)/registry

# dockerd decompresses faster where it finds pigz.
PACKAGES.pull := $(PACKAGES.docker) pigz
bench-pull: packages-pull $(BENCH_RELEASE) $(DOCKERD) ## a cold pull of 200 MB beside Docker's; as root
	Tests/Benchmarks/pull.py $(BENCH_PROGRAMS) --peers $(DOCKER_PEERS)
