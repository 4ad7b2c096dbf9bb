# make test-hosts: the Debian package on other kernels and on arm64, in virtual machines. Tests/Hosts/Kernels/run.sh lists the guests.
HOSTS ?= 5.10 5.10-v1 5.15 6.1 6.12 extras small arm64 arm64-16k
# A folder with the packages of both architectures. Unless it is given, `make dist` builds them.
HOSTS_PACKAGES ?=
# Kernels and roots are kept here between runs, beside the logs.
HOSTS_FOLDER ?= $(BUILD)/guest

.PHONY: test-hosts
test-hosts: $(if $(HOSTS_PACKAGES),,dist) ## a tour of jobs and faults on Linux 5.10, 6.1 and 6.12 and on arm64, for each of HOSTS; as root
	@$(MAKE) --no-print-directory setup PACKAGES='$(GUEST_PACKAGES) qemu-system-arm systemd python3 default-jdk-headless'
	ACCEL=$(GUEST_ACCEL) Tests/Hosts/Kernels/run.sh $(or $(HOSTS_PACKAGES),$(DIST)) $(HOSTS_FOLDER) $(HOSTS)
