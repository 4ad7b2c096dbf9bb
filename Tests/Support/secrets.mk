# What the tests of workload identities and of Vault need.
peers: $(BUILD)/pyjwt $(if $(USES_CONDA),$(BUILD)/vault)

$(BUILD)/pyjwt: | setup
	python3 -m venv $@-venv && $@-venv/bin/pip install --quiet 'pyjwt[crypto]'
	ln -sfn pyjwt-venv $@

# With a PostgreSQL of its own where the host has none, because installing Debian's would start a service.
$(BUILD)/vault: | setup
	@$(call conda_create,$@-env,vault $(if $(wildcard /usr/lib/postgresql/*/bin/initdb),,postgresql))
	ln -sfn vault-env $@
