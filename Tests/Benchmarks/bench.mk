# `make bench` runs every benchmark below and the bench-SUBJECT targets beside this file.
# `make bench-floors` compares with crun, etcd and the kernel's floor. ROUNDS=50 shortens it, and PARTS="starts commands" selects
# from: starts roots commands density logs evaluations commits heartbeats million encoding.
BENCH_SUBJECTS := nomad bridge cni docker pull gpu acl ui floors update cluster batch
BENCH_PACKAGES := crun runc bubblewrap etcd-server
BENCH_PRODUCTS := serai-bench codec-bench
BENCH := $(BUILD)/bench
BENCH_SOURCES := Tests/Benchmarks/programs
# The Swift toolchain brings it.
BENCH_CC ?= clang
ROUNDS ?= 500
PARTS ?=

# One make for each, because each installs its own peers.
bench: ## release build, then every benchmark, beginning with the comparison with Nomad; as root
	for subject in $(if $(PARTS),floors,$(BENCH_SUBJECTS)); do $(MAKE) bench-$$subject || exit 1; done

bench-floors: PACKAGES += $(BENCH_PACKAGES)
bench-floors: release ## task starts, memory, logs and writes beside crun, etcd and the kernel's floor; as root
	mkdir -p $(BENCH)
	for program in stamp pause flood hello; do \
	  $(BENCH_CC) -O2 -static -nostdlib -ffreestanding -fno-stack-protector \
	    -o $(BENCH)/$$program $(BENCH_SOURCES)/$$program.c || exit 1; done
	for program in floor launch place commits replicate; do \
	  $(BENCH_CC) -O2 -Wall -o $(BENCH)/$$program $(BENCH_SOURCES)/$$program.c -lm || exit 1; done
	for product in $(BENCH_PRODUCTS); do \
	  $(RELEASE_BUILD) --product $$product \
	    && install $(BUILD)/release/$$product $(BENCH)/ || exit 1; done
	$(BENCH)/serai-bench $(abspath $(BUILD)/dist) $(abspath $(BENCH)) $(ROUNDS) $(PARTS)

bench-raft: PARTS = commits
bench-raft: bench-floors ## writes a second and latency of one and three servers, beside etcd on the same disk

.PHONY: bench bench-floors bench-raft
