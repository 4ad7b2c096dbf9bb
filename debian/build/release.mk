# make release: the five programs, for every Linux with glibc 2.34 or later. On x86-64, ARCH=arm64 cross-builds them (arm64.mk).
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
# arm64.mk sets these for a cross-build.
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
.PHONY: static-libraries
static-libraries: setup
	@mkdir -p $(STATIC)
	@ln -sf $(SYSROOT)/usr/lib/$(MACHINE)-linux-gnu/libseccomp.a $(STATIC)/
	@ln -sf $$(ls -v $(SYSROOT)/usr/lib/gcc/$(MACHINE)-linux-gnu/*/libstdc++.a | tail -1) $(STATIC)/
	@ld.lld --relocatable --strip-debug --undefined=malloc -o $(STATIC)/libjemalloc.a $(SYSROOT)/usr/lib/$(MACHINE)-linux-gnu/libjemalloc_pic.a
	@clang --target=$(MACHINE)-linux-gnu --sysroot=$(SYSROOT)/ -O2 -fno-math-errno -c debian/build/older_glibc.c -o $(STATIC)/older_glibc.o
	@for name in $(PKG_CONFIG_NAMES); do sed 's/-L[^ ]* //g' $(SYSROOT)/usr/lib/$(MACHINE)-linux-gnu/pkgconfig/$$name.pc >$(STATIC)/$$name.pc; done
PORTABLE_FLAGS := -Xlinker -L$(STATIC) -Xlinker $(STATIC)/older_glibc.o -Xlinker --export-dynamic-symbol=mallctl

# glibc 2.34 as RHEL 9 builds it, and Debian 11's libraries, none of which is newer than RHEL 9's or Ubuntu 22.04's.
OLD_GLIBC := $(ARCH_BUILD)/glibc-2.34
OLD_LIBRARIES := $(ARCH_BUILD)/debian-11
$(OLD_GLIBC):
	@$(call conda_create,$@.new,--no-deps sysroot_linux-$(MACHINE:x86_64=64)=2.34)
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

.PHONY: release
release: setup static-libraries $(OLD_HOST) ## the optimised programs in .build/dist, checked against glibc 2.34; ARCH=arm64 cross-builds into .build/dist/arm64
	@mkdir -p $(RELEASE_FOLDER)
	for program in $(PROGRAM_NAMES); do \
	  PKG_CONFIG_PATH=$(STATIC) $(RELEASE_BUILD) $(PORTABLE_FLAGS) $(CROSS_FLAGS) --product $$program && \
	  $(STRIP_TO) $(SCRATCH)/release/$$program $(RELEASE_FOLDER)/$$program || exit 1; done
	$(call CHECK_FLOOR,$(RELEASE_FOLDER)) $(if $(NEWER_HOST),|| echo "they run only on hosts as new as this one")
