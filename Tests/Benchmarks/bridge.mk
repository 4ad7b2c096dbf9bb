# `make bench-bridge`: from submitting a bridge job until its mapped port answers, on Serai and on Nomad.
BENCH_PROGRAMS ?= $(BUILD)/dist

bench-bridge: PACKAGES += containernetworking-plugins
bench-bridge: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BENCH_NOMAD) ## a bridge job's first answer beside Nomad; as root
	Tests/Benchmarks/bridge.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

bench-policy: PACKAGES += iperf3
bench-policy: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) ## what a network policy costs; as root
	Tests/Benchmarks/policy.py $(BENCH_PROGRAMS)

.PHONY: bench-bridge bench-policy
