bench-scheduler: ## the scheduler on simulated clusters: placements a second, latency, preemption, failures, packing
	$(RELEASE_BUILD) --product serai-scheduler-bench
	$(BUILD)/release/serai-scheduler-bench b c d e f packing
	$(BUILD)/release/serai-scheduler-bench a
	$(BUILD)/release/serai-scheduler-bench a2
	$(BUILD)/release/serai-scheduler-bench server

bench-batch: PACKAGES += slurmctld slurmd slurm-client munge
bench-batch: release $(BENCH_NOMAD) ## a mix of batch jobs, a chain and one command beside Slurm and Nomad; a million queued tasks; as root
	Tests/Benchmarks/batch.py $(BUILD)/dist --nomad $(BENCH_NOMAD) --slurm
	PKG_CONFIG_PATH=$(STATIC) $(RELEASE_BUILD) $(PORTABLE_FLAGS) --product serai-scheduler-bench
	$(BUILD)/release/serai-scheduler-bench arrays
	$(BUILD)/release/serai-scheduler-bench dispatches

.PHONY: bench-scheduler bench-batch
