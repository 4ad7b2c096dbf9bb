test-regions: setup ## two regions of three servers in network namespaces, with the link between them cut and healed; as root
	$(SWIFT) build --build-tests
	SERAI_REGIONS=1 $(SWIFT) test --skip-build --no-parallel --filter FederationTests

test-regions-nomad: setup $(BENCH_NOMAD) ## the same commands and requests in two regions of Serai and of Nomad; as root
	$(SWIFT) build --product serai
	$(SWIFT) build --product serai-supervisor
	Tests/Conformance/Nomad/regions.py $(BUILD)/debug --nomad $(BENCH_NOMAD)

.PHONY: test-regions test-regions-nomad
