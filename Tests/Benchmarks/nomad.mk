# `make bench-nomad`: the same work through the same API on Serai and on Nomad.
BENCH_PROGRAMS ?= $(BUILD)/dist

bench-nomad: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BENCH_NOMAD) ## task starts, memory, registering and listing jobs beside Nomad; as root
	Tests/Benchmarks/nomad.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

bench-timeline: PACKAGES += linux-perf
bench-timeline: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) ## the steps of a task's start, from the request to execve; as root
	Tests/Benchmarks/timeline.py $(BENCH_PROGRAMS)

bench-cluster: release $(BENCH_NOMAD) ## three servers with up to 10,000 played nodes, and 100 real agents beside Nomad's; as root
	PKG_CONFIG_PATH=$(STATIC) $(RELEASE_BUILD) $(PORTABLE_FLAGS) --product serai-bench
	Tests/Benchmarks/cluster.py $(BUILD)/dist --player $(BUILD)/release/serai-bench --nomad $(BENCH_NOMAD) $(CLUSTER_FLAGS)

.PHONY: bench-nomad bench-timeline bench-cluster
