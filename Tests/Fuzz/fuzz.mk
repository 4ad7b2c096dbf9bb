# make fuzz-NAME [FUZZ_SECONDS=600], for each folder of Tests/Fuzz:
# feeds a parser random input until something crashes, hangs or eats memory. The corpus stays in .build/fuzz-<name>/corpus; a
# find is written beside it and replayed with .build/fuzz-<name>/fuzz FILE.

FUZZ_SECONDS ?= 600
FUZZ_MEMORY ?= 2048

# $(1): name of the target, its folder under .build without "fuzz-"
fuzz_run = SWIFT_BACKTRACE=enable=no .build/fuzz-$(1)/fuzz -max_total_time=$(FUZZ_SECONDS) -max_len=4096 -timeout=10 \
  -rss_limit_mb=$(FUZZ_MEMORY) -artifact_prefix=.build/fuzz-$(1)/ .build/fuzz-$(1)/corpus

FUZZ_SOURCES := $(wildcard Tests/Fuzz/*/*.swift)
FUZZ_TARGETS := $(shell echo $(patsubst Tests/Fuzz/%/,fuzz-%,$(dir $(FUZZ_SOURCES))) | tr A-Z a-z)
.PHONY: check-fuzz $(FUZZ_TARGETS)

check-fuzz: build-tests ## compile every fuzz target against the debug modules, without linking or running it
	Tests/Fuzz/build.sh --check $(FUZZ_SOURCES)

fuzz-hcl: ## fuzzes the HCL module for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/HCL/FuzzHCL.swift
	$(call fuzz_run,hcl)

fuzz-text: ## fuzzes cron expressions, time zone files and filters for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Text/FuzzText.swift
	for zone in America/New_York Europe/Berlin Africa/Casablanca; do \
	  (printf '\001'; cat /usr/share/zoneinfo/$$zone) > .build/fuzz-text/corpus/$$(basename $$zone); done
	$(call fuzz_run,text)

fuzz-cdi: ## fuzzes the GPU plugin's readers of CDI specs and /proc files for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/CDI/FuzzCDI.swift
	printf 'kind: nvidia.com/gpu\ndevices:\n- {name: 0, containerEdits: {env: [A=b], deviceNodes: [{path: /dev/a}]}}\n' > .build/fuzz-cdi/corpus/spec
	$(call fuzz_run,cdi)

fuzz-jwt: ## fuzzes JSON Web Tokens and key sets for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/JWT/FuzzJWT.swift
	jq -c '{keys}' Tests/Support/JWT/pyjwt.json >.build/fuzz-jwt/corpus/keys
	for name in RS256 ES256 EdDSA; do jq -j .tokens.$$name Tests/Support/JWT/pyjwt.json >.build/fuzz-jwt/corpus/$$name; done
	printf '{"alg":"ES256"}\n{"iss":"a","aud":["a"],"exp":2e9,"nbf":1,"iat":1}\n%064d' 1 >.build/fuzz-jwt/corpus/parts
	$(call fuzz_run,jwt)

fuzz-cni: ## fuzzes CNI configurations, plugin results and the output of iptables-save for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/CNI/FuzzCNI.swift
	printf '%s' '{"cniVersion":"1.1.0","name":"a","type":"bridge","ips":[{"address":"10.0.0.2/8","interface":0}],"routes":[{"dst":"::/0"}],"ipam":{"ranges":[[{"subnet":"10.0.0.0/8","rangeEnd":"10.0.0.9"}]]}}' \
	  > .build/fuzz-cni/corpus/config
	printf '*nat\n:A - [0:0]\n-A OUTPUT -m comment --comment "a b" -j A\nCOMMIT\n' > .build/fuzz-cni/corpus/rules
	$(call fuzz_run,cni)

fuzz-dns: ## fuzzes the reader and writer of DNS messages for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/DNS/FuzzDNS.swift
	printf '\0\1\1\0\0\1\0\1\0\0\0\0\3web\6consul\0\0\41\0\1\300\14\0\41\0\1\0\0\0\0\0\10\0\1\0\1\0\120\300\20' \
	  > .build/fuzz-dns/corpus/response
	$(call fuzz_run,dns)

fuzz-catalog: ## fuzzes a client's reader of the catalog's stream for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Catalog/FuzzCatalog.swift
	printf '\3\0\0\0\15\12\11service/a\30\1\0\0\0\13\52\1k\62\6\12\0\22\0\42\0\0\0\0\2\70\1' > .build/fuzz-catalog/corpus/batch
	$(call fuzz_run,catalog)

fuzz-cloud: ## fuzzes the XML of AWS's responses, profiles and retry_join entries for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Cloud/FuzzCloud.swift
	printf '<?xml?><a b=">"><c/><!-- d --><e>&amp;&#xE9;<![CDATA[f]]></e></a>' > .build/fuzz-cloud/corpus/xml
	printf 'provider=gce tag_value="a b" zone_pattern=us-.* port=1' > .build/fuzz-cloud/corpus/entry
	$(call fuzz_run,cloud)

fuzz-gossip: ## fuzzes the gossip core's packets and frames for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Gossip/FuzzGossip.swift
	$(call fuzz_run,gossip)

fuzz-consensus: ## fuzzes the messages between servers, and the core that gets them, for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Consensus/FuzzConsensus.swift
	$(call fuzz_run,consensus)

fuzz-transport: ## fuzzes the frames of RPC connections for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Transport/FuzzTransport.swift
	$(call fuzz_run,transport)

fuzz-records: ## fuzzes the binary and JSON readers of records for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Records/FuzzRecords.swift
	$(call fuzz_run,records)

# What the supervisor reads from others: its socket's protocol, sandboxes and their plans, /proc and cgroup files, passwd
# files, OCI seccomp profiles, reports of children.
fuzz-supervisor: ## fuzzes the supervisor's inputs for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Supervisor/FuzzSupervisor.swift
	$(call fuzz_run,supervisor)

fuzz-images: ## fuzzes image references, manifests, registry headers and layers for FUZZ_SECONDS; as root
	Tests/Fuzz/build.sh Tests/Fuzz/Images/FuzzImages.swift
	printf '\000localhost:5000/a/b:1' >.build/fuzz-images/corpus/reference
	printf '\001{"schemaVersion":2,"manifests":[{"digest":"sha256:%064d","size":1}]}' 0 >.build/fuzz-images/corpus/index
	printf '\001{"rootfs":{"diff_ids":[]},"config":{"Cmd":["a"],"Volumes":{"/a":{}}}}' >.build/fuzz-images/corpus/config
	(printf '\003'; tar -b1 -cf - --no-recursion -C / bin etc etc/debian_version) >.build/fuzz-images/corpus/layer
	$(call fuzz_run,images)
