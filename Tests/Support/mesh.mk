test-mesh: setup peers ## the mesh without Consul, also renewals, outages, gateways and a native service; as root
	$(SWIFT) build --build-tests
	SERAI_MESH_LONG=1 $(SWIFT) test --skip-build --no-parallel --filter BuiltInMeshTests

.PHONY: test-mesh
