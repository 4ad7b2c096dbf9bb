# ACLs beside Nomad, their parser's fuzz target and their benchmark.

test-acl-nomad: setup $(BENCH_NOMAD) ## the same policies and requests on Serai and on Nomad, then Nomad's acl commands on Serai; as root
	$(SWIFT) build --product serai
	$(SWIFT) build --product serai-supervisor
	Tests/Conformance/Nomad/acl_matrix.py $(BUILD)/debug --nomad $(BENCH_NOMAD)
	Tests/Conformance/Nomad/acl_commands.py $(BUILD)/debug --nomad $(BENCH_NOMAD)

bench-acl: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) ## requests and task starts with ACLs off and on; as root
	Tests/Benchmarks/acl.py $(BENCH_PROGRAMS)

fuzz-policy: ## fuzzes the parser of ACL policies for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Policy/FuzzPolicy.swift
	printf 'namespace "a*" { policy = "read"\nvariables { path "b/*" { capabilities = ["deny"] } } }\nnode { policy = "write" }' \
	  >.build/fuzz-policy/corpus/hcl
	printf '{"node_pool":{"a":{"capabilities":["read"]}},"operator":{"policy":"deny"}}' >.build/fuzz-policy/corpus/json
	$(call fuzz_run,policy)

.PHONY: test-acl-nomad bench-acl
