# The OIDC provider that the login tests use. authlib 1.7 and later break this version of it.
peers: $(BUILD)/oidc-provider
$(BUILD)/oidc-provider: | setup
	python3 -m venv $@-venv && $@-venv/bin/pip install --quiet 'oidc-provider-mock==0.3.4' 'authlib<1.7'
	ln -sfn oidc-provider-venv $@

fuzz-login: ## fuzzes auth methods, binding rules, claims and providers' documents for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Login/FuzzLogin.swift
	printf '%s' '{"Name":"a","Type":"JWT","TokenNameFormat":"$${value.a}","Config":{"ClaimMappings":{"/Config/a~1/0":"a"}},"Selector":"a in list.a","BindType":"role","BindName":"$${value.a}","State":"AA","issuer":"a"}' >.build/fuzz-login/corpus/all
	$(call fuzz_run,login)

# `serai migrate` is tested against a real Nomad.
peers: $(if $(USES_CONDA),$(BUILD)/nomad/bin/nomad)
