# The test plugins need what the test CSI plugin does.
PACKAGES += protobuf-compiler python3-protobuf

.PHONY: test-plugins
test-plugins: build $(BENCH_NOMAD) ## the same external plugins on Serai and on Nomad; as root
	Tests/Conformance/Nomad/plugins.py $(BUILD)/debug/serai $(BENCH_NOMAD)

fuzz-plugins: ## fuzzes the messages and schemas of external plugins for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Plugins/FuzzPlugins.swift
	printf '\n\023\n\021\n\001a\022\014\032\n\n\001a\022\003any\030\001' >.build/fuzz-plugins/corpus/schema
	$(call fuzz_run,plugins)
