# make test-install: the Debian package under systemd, in a virtual machine. Needs no KVM (GUEST_ACCEL=kvm uses it).
GUEST_ROOT ?= $(BUILD)/guest/root
GUEST_CGROUPS ?= v2 hybrid v1
GUEST_ACCEL ?= tcg,thread=multi
GUEST_PACKAGES := qemu-system-x86 mmdebstrap e2fsprogs kmod cpio xz-utils

.PHONY: test-install
test-install: deb ## install, restart, upgrade, reboot and purge the package in a Debian guest, for each of GUEST_CGROUPS; as root
	@$(MAKE) --no-print-directory setup PACKAGES='$(GUEST_PACKAGES)'
	ACCEL=$(GUEST_ACCEL) Tests/Hosts/Install/run.sh $(DEB) $(GUEST_ROOT) $(BUILD)/guest $(GUEST_CGROUPS)
