# `make bench-nomad`: the same work through the same API on Serai and on Nomad.
BENCH_PROGRAMS ?= $(BUILD)/dist

bench-nomad: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BENCH_NOMAD) ## task starts, memory, registering and listing jobs beside Nomad; as root
	Tests/Benchmarks/nomad.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

.PHONY: bench-nomad
