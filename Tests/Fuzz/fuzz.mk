# The table of `make fuzz NAME=…`, with an entry for each folder beside this file. The Makefile describes its form.
FUZZ_SECONDS ?= 600
FUZZ_MEMORY ?= 2048
FUZZ_SOURCES := $(wildcard Tests/Fuzz/*/*.swift)
PACKAGES.fuzz := $(PACKAGES.build) jq

check-fuzz: build-tests ## compile every fuzz target against the debug modules, without linking or running it
	Tests/Fuzz/build.sh --check $(DEBUG_FOLDER) $(FUZZ_SOURCES)

fuzz.needs = packages-fuzz
fuzz.run = Tests/Fuzz/run.sh $(1) -max_total_time=$(FUZZ_SECONDS) -rss_limit_mb=$(FUZZ_MEMORY)

fuzz.autoscaler.about = scaling policies and answers of Prometheus
fuzz.catalog.about = a client's reader of the catalog's stream
fuzz.cdi.about = the GPU plugin's readers of CDI specs and /proc files
fuzz.cloud.about = the XML of AWS's responses, profiles and retry_join entries
fuzz.cni.about = CNI configurations, plugin results and the output of iptables-save
fuzz.consensus.about = the messages between servers, and the core that gets them
fuzz.consul.about = the readers of Consul's answers
fuzz.diagnosis.about = the readers of ELF headers, scripts and socket tables
fuzz.dns.about = the reader and writer of DNS messages
fuzz.gossip.about = the gossip core's packets and frames
fuzz.grpc.about = the readers of gRPC responses and Protocol Buffers
fuzz.hcl.about = the HCL module
fuzz.images.about = image references, manifests, registry headers and layers; as root
fuzz.jwt.about = JSON Web Tokens and key sets
fuzz.login.about = auth methods, binding rules, claims and providers' documents
fuzz.plugins.about = the messages and schemas of external plugins
fuzz.policy.about = the parser of ACL policies
fuzz.proxy.about = the proxy's filters of HTTP/1 and HTTP/2
fuzz.records.about = the binary and JSON readers of records
fuzz.supervisor.about = the supervisor's inputs
fuzz.text.about = cron expressions, time zone files and filters
fuzz.transfer.about = both ends of the stream that copies disks and volumes
fuzz.transport.about = the frames of RPC connections
