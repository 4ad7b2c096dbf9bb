# The qemu driver's tests boot Debian's kernel with busybox, under emulation. The kernel package is unpacked, not installed.
ifeq ($(shell uname -m),x86_64)
PACKAGES += qemu-system-x86 kmod cpio

peers: $(BUILD)/qemu-guest
$(BUILD)/qemu-guest: $(addprefix Tests/Support/QemuGuest/,build.sh init.sh initrd.sh kernel.sh) | setup
	Tests/Support/QemuGuest/build.sh $@
endif
