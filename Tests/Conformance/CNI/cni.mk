# The reference CNI plugins and conntrack, which the network tests compare with, and our plugins under a real Nomad.
PACKAGES += containernetworking-plugins conntrack

test-cni-nomad: setup $(BENCH_NOMAD) ## a bridge job on Nomad with only our CNI plugins; as root
	$(SWIFT) build --product serai-cni
	Tests/Conformance/CNI/under-nomad.sh $(BUILD)/debug/serai-cni $(BENCH_NOMAD)

.PHONY: test-cni-nomad
