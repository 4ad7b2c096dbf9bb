test-regions: setup ## two regions of three servers in network namespaces, with the link between them cut and healed; as root
	$(SWIFT) build --build-tests
	SERAI_REGIONS=1 $(SWIFT) test --skip-build --no-parallel --filter FederationTests
test-long: test-regions

.PHONY: test-regions
