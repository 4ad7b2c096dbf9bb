# The catalog's tests ask with dig, and route through a real Traefik.
PACKAGES += bind9-dnsutils

test-tools: $(if $(USES_CONDA),$(BUILD)/traefik)
$(BUILD)/traefik:
	@$(call conda_create,$@,traefik)
