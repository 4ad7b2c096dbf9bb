# The catalog's tests ask with dig, and route through a real Traefik.
PACKAGES += bind9-dnsutils

test-tools: $(if $(USES_CONDA),$(BUILD)/traefik)
$(BUILD)/traefik:
	@$(call conda_create,$@,traefik)

# Traefik gets its certificates from Pebble, an ACME server for tests.
test-tools: $(BUILD)/pebble
$(BUILD)/pebble: | setup
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && { apt-get download -q pebble || { apt-get update -q && apt-get download -q pebble; }; } && dpkg -x pebble_*.deb .
	mv $@.new $@

test-ingress: $(BUILD)/traefik $(BUILD)/pebble ## the documented Traefik job under load through five rolling updates; as root
	$(SWIFT) build --build-tests
	SERAI_INGRESS_LONG=1 $(SWIFT) test --skip-build --no-parallel --filter IngressTests

.PHONY: test-ingress
