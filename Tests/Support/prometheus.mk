# Debian's Prometheus, for promtool and for the tests that are scraped. Unpacked and not installed: it would start a service.
test-tools: $(BUILD)/prometheus
$(BUILD)/prometheus: | setup
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && { apt-get download -q prometheus || { apt-get update -q && apt-get download -q prometheus; }; }
	cd $@.new && dpkg -x prometheus_*.deb . && rm prometheus_*.deb
	mv $@.new $@
