# The docker driver beside Nomad with dockerd: `make bench-docker` measures, `make test-docker` compares what tasks see, and
# `make record-docker` stores what they see under Docker, for `make test`.
BENCH_PROGRAMS ?= $(BUILD)/dist
DOCKER_PEERS := $(BUILD)/docker

# Unpacked, not installed: the packages would start their daemons.
$(DOCKER_PEERS)/usr/sbin/dockerd: | setup
	mkdir -p $(DOCKER_PEERS)/packages
	cd $(DOCKER_PEERS)/packages && apt-get download -q containerd docker-registry runc tini docker.io
	for package in $(DOCKER_PEERS)/packages/*.deb; do dpkg -x $$package $(DOCKER_PEERS) || exit 1; done

bench-update bench-docker test-docker record-docker: PACKAGES += umoci skopeo iptables libdevmapper1.02.1 containernetworking-plugins
bench-docker: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BENCH_NOMAD) $(DOCKER_PEERS)/usr/sbin/dockerd ## container starts and memory beside Nomad with Docker; as root
	Tests/Benchmarks/docker.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

bench-update: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BENCH_NOMAD) $(DOCKER_PEERS)/usr/sbin/dockerd ## downtime of a single instance in an update, beside Nomad with Docker; as root
	Tests/Benchmarks/update.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

test-docker: build $(BENCH_NOMAD) $(DOCKER_PEERS)/usr/sbin/dockerd ## what docker tasks see on Serai and on Nomad with Docker; as root
	Tests/Conformance/Nomad/docker_view.py $(BUILD)/debug --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS)

record-docker: setup $(BENCH_NOMAD) $(DOCKER_PEERS)/usr/sbin/dockerd ## store Docker's answers again, after a change of the probe or its jobs; as root
	Tests/Conformance/Nomad/docker_view.py $(BUILD)/debug --nomad $(BENCH_NOMAD) --peers $(DOCKER_PEERS) --record

.PHONY: bench-docker bench-update test-docker record-docker
