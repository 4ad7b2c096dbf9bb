# The tests run a real Consul. Debian 11 is the last release that has one; it is unpacked, with package lists of its own.
PACKAGES += python3-grpcio
CONSUL_APT = -o Dir::Etc::sourcelist=$$PWD/sources.list -o Dir::Etc::sourceparts=- -o Dir::State::lists=$$PWD/lists \
  -o Dir::Cache=$$PWD

peers: $(BUILD)/consul
$(BUILD)/consul: | setup
	rm -rf $@.new && mkdir -p $@.new/lists/partial
	debian/build/sources.sh bullseye >$@.new/sources.list
	cd $@.new && apt-get -q $(CONSUL_APT) update && apt-get -q $(CONSUL_APT) download consul
	cd $@.new && dpkg -x consul_*.deb . && rm -rf consul_*.deb lists *.bin
	mv $@.new $@

fuzz-consul: ## fuzzes the readers of Consul's answers for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Consul/FuzzConsul.swift
	printf '%s' '[{"Key":"a","Value":"Yg==","Node":{"Node":"n"},"Service":{"Port":1,"Tags":["t"]},"Checks":[{"Status":"warning"}]}]' \
	  >.build/fuzz-consul/corpus/list
	$(call fuzz_run,consul)
