# The log sinks' tests send to a real rsyslog and a real journald. rsyslog is unpacked, since installing it starts a service.
PACKAGES += systemd

peers: $(BUILD)/rsyslog
$(BUILD)/rsyslog: | setup
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && get() { apt-get download -q rsyslog rsyslog-gnutls libestr0 libfastjson4 liblognorm5; } && \
	  { get || { apt-get update -q && get; }; }
	cd $@.new && for package in *.deb; do dpkg -x $$package . && rm $$package || exit 1; done
	mv $@.new $@
