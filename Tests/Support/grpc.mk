# The gRPC client is tested against the reference implementation's server.
PACKAGES += python3-grpcio

fuzz-grpc: ## fuzzes the readers of gRPC responses and Protocol Buffers for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/GRPC/FuzzGRPC.swift
	$(call fuzz_run,grpc)
