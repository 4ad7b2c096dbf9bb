# The cross-build for arm64 on x86-64: Debian 12's arm64 libraries, the Swift runtime of Debian sid, and QEMU to start the programs.
# A build on an arm64 host uses none of this.
ifeq ($(CROSS),arm64)
SYSROOT := $(ARCH_BUILD)/sysroot
SCRATCH := $(ARCH_BUILD)/swift
EMULATOR := $(ARCH_BUILD)/qemu/usr/bin/qemu-aarch64-static
# The code may use only what this runtime has, which is Swift 6.2.
# The Debian release whose swiftlang is taken. It must not be newer than the installed compiler, which reads its interfaces.
SWIFT_SUITE ?= sid
RUNTIME := $(ARCH_BUILD)/runtime/swift_static
CROSS_FLAGS := --scratch-path $(SCRATCH) --destination $(ARCH_BUILD)/destination.json
export PKG_CONFIG_SYSROOT_DIR := $(SYSROOT)
export QEMU_LD_PREFIX := $(SYSROOT)

static-libraries package-files: $(SYSROOT) $(EMULATOR)
release: $(RUNTIME) $(ARCH_BUILD)/destination.json

$(SYSROOT):
	rm -rf $@.new && debian/build/fetch.sh $@.new bookworm arm64 $(filter lib%-dev zlib1g-dev,$(PACKAGES)) libstdc++-12-dev
	ln -s ../../../runtime/swift_static $@.new/usr/lib/swift_static
	mv $@.new $@

# Without its binary modules, which only its own compiler can read. Both lists of linker arguments get what glibc 2.34 lacks.
$(RUNTIME): | $(SYSROOT)
	rm -rf $(@D) && debian/build/fetch.sh $(@D) $(SWIFT_SUITE) arm64 --only '*/lib/swift_static/*' swiftlang
	mv $(@D)/usr/libexec/swift/lib/swift_static $@.new && rm -rf $(@D)/usr
	rm $@.new/linux/*.swiftmodule/*.swiftmodule
	ln -sfn $$(clang -print-resource-dir) $@.new/clang
	clang --target=aarch64-linux-gnu --sysroot=$(SYSROOT) -O2 -c debian/build/newer_glibc.c -o $@.new/linux/newer_glibc.o
	for list in $@.new/linux/*.lnk; do printf '\n%s\n' $@/linux/newer_glibc.o >>$$list; done
	mv $@.new $@

$(ARCH_BUILD)/destination.json: debian/build/arm64.mk | $(SYSROOT)
	echo '{"version": 1, "target": "aarch64-unknown-linux-gnu", "sdk": "$(SYSROOT)",' \
	  '"toolchain-bin-dir": "$(dir $(realpath $(shell command -v $(SWIFT))))", "extra-cc-flags": ["-fPIC"], "extra-cpp-flags": [],' \
	  '"extra-swiftc-flags": ["-sdk", "$(SYSROOT)", "-resource-dir", "$(RUNTIME)", "-use-ld=lld"]}' >$@

$(EMULATOR):
	debian/build/fetch.sh $(ARCH_BUILD)/qemu bookworm $(HOST_ARCH) --only ./usr/bin/qemu-aarch64-static qemu-user-static
else ifneq ($(CROSS),)
$(error on $(HOST_ARCH), ARCH=$(ARCH) cannot be built: the only cross-build is ARCH=arm64 on amd64)
endif
