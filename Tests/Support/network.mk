NETWORK_ALLOCATIONS ?= 300
network-leaks: setup ## NETWORK_ALLOCATIONS bridge allocations with the agent killed at random and a simulated reboot; as root
	$(SWIFT) build --build-tests
	SERAI_NETWORK_ALLOCATIONS=$(NETWORK_ALLOCATIONS) $(SWIFT) test --skip-build --no-parallel --filter NetworkLeakTests

.PHONY: network-leaks
