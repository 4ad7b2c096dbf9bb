test-metrics-nomad: setup $(BENCH_NOMAD) ## the same work on Serai and on Nomad, then their metrics and events compared; as root
	$(SWIFT) build --product serai
	$(SWIFT) build --product serai-supervisor
	Tests/Conformance/Nomad/telemetry.py $(BUILD)/debug --nomad $(BENCH_NOMAD)

.PHONY: test-metrics-nomad
