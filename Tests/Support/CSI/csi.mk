# What the test CSI plugin needs besides python3-grpcio.
PACKAGES += protobuf-compiler python3-protobuf mount

.PHONY: csi-crashes
csi-crashes: setup ## kill client, server and plugin at each step of moving a CSI volume; as root
	$(SWIFT) build --build-tests
	SERAI_CSI_ALL_CRASHES=1 $(SWIFT) test --skip-build --no-parallel --filter CSICrashTests
