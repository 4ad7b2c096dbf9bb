# make release: the five programs, for every Linux with glibc 2.34 or later. On x86-64, ARCH=arm64 cross-builds them.
HOST_ARCH := $(shell dpkg --print-architecture)
ARCH := $(HOST_ARCH)
CROSS := $(filter-out $(HOST_ARCH),$(ARCH))
MACHINE_amd64 := x86_64
MACHINE_arm64 := aarch64
MACHINE = $(or $(MACHINE_$(ARCH)),$(error ARCH must be amd64 or arm64, not $(ARCH)))
PROGRAM_NAMES := serai serai-device-nvidia serai-proxy serai-supervisor serai-cni
RELEASE_FOLDER := $(BUILD)/dist$(if $(CROSS),/$(ARCH))
# All that is downloaded or built on the way, for one architecture.
ARCH_BUILD := $(abspath $(BUILD))/$(ARCH)
# Copies a program of any architecture without its symbols.
STRIP_TO := llvm-objcopy --strip-all-gnu --remove-section=.comment
# A cross-build sets these; see below.
SYSROOT :=
SCRATCH := $(BUILD)
EMULATOR :=

# The linker looks here first, and so links these libraries statically. RHEL has no jemalloc, the agent and the supervisor must know
# the same system calls, and Swift's runtime may need a newer libstdc++ than a host has. jemalloc is an object under a library's
# name, because Swift hides the symbols of archives, and the C library must find this `malloc`. Debian builds it
# for pages of up to 64 KiB on arm64.
STATIC := $(ARCH_BUILD)/static
# pkg-config would put the system's folder before that one, so SwiftPM gets these files without it.
PKG_CONFIG_NAMES := libcap libnl-3.0 libseccomp sqlite3 zlib
.PHONY: static-libraries release-inputs
static-libraries: packages-build
	@mkdir -p $(STATIC)
	@ln -sf $(SYSROOT)/usr/lib/$(MACHINE)-linux-gnu/libseccomp.a $(STATIC)/
	@ln -sf $$(ls -v $(SYSROOT)/usr/lib/gcc/$(MACHINE)-linux-gnu/*/libstdc++.a | tail -1) $(STATIC)/
	@ld.lld --relocatable --strip-debug --undefined=malloc -o $(STATIC)/libjemalloc.a $(SYSROOT)/usr/lib/$(MACHINE)-linux-gnu/libjemalloc_pic.a
	@clang --target=$(MACHINE)-linux-gnu --sysroot=$(SYSROOT)/ -O2 -fno-math-errno -c debian/build/older_glibc.c -o $(STATIC)/older_glibc.o
	@for name in $(PKG_CONFIG_NAMES); do sed 's/-L[^ ]* //g' $(SYSROOT)/usr/lib/$(MACHINE)-linux-gnu/pkgconfig/$$name.pc >$(STATIC)/$$name.pc; done
PORTABLE_FLAGS := -Xlinker -L$(STATIC) -Xlinker $(STATIC)/older_glibc.o -Xlinker --export-dynamic-symbol=mallctl

# Benchmarks are built with this command too, so that they share the compiled modules. It needs release-inputs.
RELEASE_BUILD = PKG_CONFIG_PATH=$(STATIC) $(SWIFT_BUILD) $(RELEASE_FLAGS) $(PORTABLE_FLAGS) $(CROSS_FLAGS)

# The header is for `serai version`. Rewriting it compiles the CLI and the agent again, so debug builds do not read it.
COMMIT_HEADER := CShims/CCommit/commit.h
release-inputs: build-inputs static-libraries
	@line='#define SERAI_COMMIT "$(or $(COMMIT),unknown)"'; grep -sqxF "$$line" $(COMMIT_HEADER) || echo "$$line" >$(COMMIT_HEADER)

# glibc 2.34 as RHEL 9 builds it, and Debian 11's libraries, none of which is newer than RHEL 9's or Ubuntu 22.04's.
OLD_GLIBC := $(ARCH_BUILD)/glibc-2.34
OLD_LIBRARIES := $(ARCH_BUILD)/debian-11
$(OLD_GLIBC):
	$(FETCH) conda $@.new --no-deps sysroot_linux-$(MACHINE:x86_64=64)=2.34
	cp -rL $@.new/$(MACHINE)-conda-linux-gnu/sysroot/lib64 $@ && rm -rf $@.new
$(OLD_LIBRARIES):
	rm -rf $@.new && debian/build/fetch.sh $@.new bullseye $(ARCH) libsqlite3-0 libseccomp2 libcap2 libnl-3-200 zlib1g libgnutls30 \
	  libmicrohttpd12 libcurl3-gnutls libcurl4 libarchive13 libnghttp2-14 libyaml-0-2 libcrypt1
	cd $@.new && mkdir flat && for file in {,usr/}lib/$(MACHINE)-linux-gnu/*.so.*; do cp -L $$file flat/; done
	cd $@.new/flat && rm -f ld-* lib{c,m,mvec,dl,rt,pthread,util,anl,nsl,resolv,thread_db,BrokenLocale,nss_*,stdc++,selinux}.so.*
	mv $@.new/flat $@ && rm -rf $@.new
# Without micromamba the programs' symbols are checked, but the programs are not started on these.
OLD_HOST := $(if $(USES_CONDA),$(OLD_GLIBC) $(OLD_LIBRARIES))

# What is linked on a newer system than Debian 12 needs that system's glibc. It is good for that host, and `make dist` refuses it.
NEWER_HOST = $(if $(CROSS),,$(shell dpkg --compare-versions $$(getconf GNU_LIBC_VERSION | cut -d' ' -f2) gt 2.36 && echo yes))
CHECK_FLOOR = EMULATOR=$(EMULATOR) debian/build/check-floor.sh $(1) $(OLD_HOST)

release: release-inputs $(OLD_HOST) ## the optimised programs in .build/dist, checked against glibc 2.34; ARCH=arm64 cross-builds into .build/dist/arm64
	@mkdir -p $(RELEASE_FOLDER)
	for program in $(PROGRAM_NAMES); do \
	  $(RELEASE_BUILD) --product $$program && \
	  $(STRIP_TO) $(SCRATCH)/release/$$program $(RELEASE_FOLDER)/$$program || exit 1; done
	$(call CHECK_FLOOR,$(RELEASE_FOLDER)) $(if $(NEWER_HOST),|| echo "they run only on hosts as new as this one")

# SwiftPM does not know that the link depends on the list, so the program is removed.
function-order: release ## record which functions of `serai` are used together, for the next release build; as root on x86-64
	Tests/Benchmarks/function_order.py $(SCRATCH)/release >$(BUILD)/function-order.txt
	mv $(BUILD)/function-order.txt debian/build/
	rm $(SCRATCH)/release/serai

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
	rm -rf $@.new && debian/build/fetch.sh $@.new bookworm arm64 $(LIBRARY_PACKAGES) libcurl4-gnutls-dev libstdc++-12-dev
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

$(ARCH_BUILD)/destination.json: debian/build/release.mk | $(SYSROOT)
	echo '{"version": 1, "target": "aarch64-unknown-linux-gnu", "sdk": "$(SYSROOT)",' \
	  '"toolchain-bin-dir": "$(dir $(realpath $(shell command -v $(SWIFT))))", "extra-cc-flags": ["-fPIC"], "extra-cpp-flags": [],' \
	  '"extra-swiftc-flags": ["-sdk", "$(SYSROOT)", "-resource-dir", "$(RUNTIME)", "-use-ld=lld"]}' >$@

$(EMULATOR):
	debian/build/fetch.sh $(ARCH_BUILD)/qemu bookworm $(HOST_ARCH) --only ./usr/bin/qemu-aarch64-static qemu-user-static
else ifneq ($(CROSS),)
$(error on $(HOST_ARCH), ARCH=$(ARCH) cannot be built: the only cross-build is ARCH=arm64 on amd64)
endif
