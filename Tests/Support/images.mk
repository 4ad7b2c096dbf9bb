# What the tests of container images need. The registry is unpacked, because installing it would start a service.
PACKAGES += umoci skopeo buildah zstd

peers: $(BUILD)/registry
$(BUILD)/registry: | setup
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && { apt-get download -q docker-registry || { apt-get update -q && apt-get download -q docker-registry; }; }
	cd $@.new && dpkg -x docker-registry_*.deb . && rm docker-registry_*.deb
	mv $@.new $@

# ImageJobTests builds these images where they are missing. CI has the packages for them, and builds them beside the tests' code.
SERVICE_IMAGES := $(BUILD)/service-images-$(shell cat Tests/Support/ServiceImages/* | cksum | cut -d' ' -f1)
test-tools: $(if $(CI),$(SERVICE_IMAGES))
$(SERVICE_IMAGES): | setup
	mkdir -p $(BUILD) && Tests/Support/ServiceImages/build.sh $@
