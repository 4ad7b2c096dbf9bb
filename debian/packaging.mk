# make install, deb, rpm, tarball and dist. Each makes a release build first, unless PROGRAMS names a folder with the programs.
PROGRAM_FOLDER = $(abspath $(or $(PROGRAMS),$(RELEASE_FOLDER)))
NEEDS_PROGRAMS := $(if $(PROGRAMS),,release)
DIST := $(BUILD)/dist
PACKAGE_FOLDER := $(if $(CROSS),$(DIST),$(BUILD))

# Empty outside a git checkout, also where another project's checkout lies above.
GIT = $(if $(wildcard .git),git,true)
COMMIT = $(shell $(GIT) rev-parse HEAD)$(if $(shell $(GIT) status --porcelain --untracked-files=no),+CHANGES)
RELEASE_VERSION = $(shell sed -n 's/.*let text = "\(.*\)"/\1/p' Sources/Core/Model/Cluster/SeraiVersion.swift)
# A later commit has a higher version, so that apt takes its package for an upgrade.
VERSION ?= $(RELEASE_VERSION)$(shell TZ=UTC $(GIT) log -1 --date=format-local:%Y%m%d.%H%M%S --format=+git%cd.%h)
DEB = $(PACKAGE_FOLDER)/serai_$(VERSION)_$(ARCH).deb
TARBALL = serai-$(VERSION)-linux-$(MACHINE)

.PHONY: package-files check-floor

install: $(NEEDS_PROGRAMS) ## install the programs, unit, configuration, man page and completions; PREFIX=/usr/local, DESTDIR=
	EMULATOR=$(EMULATOR) debian/common/install.sh $(PROGRAM_FOLDER)

uninstall: ## remove what `make install` installed, except the configuration and the data
	debian/common/install.sh --uninstall

# What every kind of package holds: the tarball's contents.
WORK := $(ARCH_BUILD)/package
FILES = $(WORK)/$(TARBALL)
package-files: $(NEEDS_PROGRAMS)
	rm -rf $(WORK) && mkdir -p $(FILES) $(PACKAGE_FOLDER)
	for program in $(PROGRAM_NAMES); do $(STRIP_TO) $(PROGRAM_FOLDER)/$$program $(FILES)/$$program || exit 1; done
	cp -r debian/common/* README.md CHANGELOG.md LICENSE docs $(FILES)
# The tools below run install.sh, which must not see the caller's choice of paths.
PACKAGE_ENVIRONMENT = env -u MAKEFLAGS -u CONFDIR -u DATADIR -u ZSHDIR EMULATOR=$(EMULATOR)

tarball: package-files ## the programs with an install script, as .build/serai-*.tar.gz
	rm -f $(PACKAGE_FOLDER)/serai-*-$(MACHINE).tar.gz
	tar -C $(WORK) --owner=0 --group=0 --sort=name -czf $(PACKAGE_FOLDER)/$(TARBALL).tar.gz $(TARBALL)

# debian/control asks for this flavour of libcurl.
PACKAGES.deb := libcurl4-gnutls-dev pkg-config $(PACKAGES.build) debhelper dpkg-dev build-essential lintian

# dpkg-buildpackage works on a copy of debian/, so that the checkout stays clean and the changelog can name the commit.
deb: packages-deb package-files ## the Debian package, as .build/serai_*.deb, checked by lintian; LINTIAN=true skips that
	rm -f $(PACKAGE_FOLDER)/serai_*_$(ARCH).deb && mkdir $(WORK)/source && cp -r debian $(WORK)/source
	sed -i '1s/(.*)/($(VERSION))/' $(WORK)/source/debian/changelog
	cd $(WORK)/source && $(PACKAGE_ENVIRONMENT) SOURCE=$(CURDIR) PROGRAMS=$(FILES) SYSROOT=$(SYSROOT) \
	  dpkg-buildpackage --build=binary --no-sign --no-pre-clean $(if $(CROSS),--host-arch=$(ARCH) --no-check-builddeps)
	mv $(WORK)/*.deb $(PACKAGE_FOLDER)/
	$(or $(LINTIAN),lintian --allow-root --fail-on error --fail-on warning) $(DEB)

PACKAGES.rpm := rpm
rpm: packages-rpm package-files ## the package for RHEL and its relatives, as .build/serai-*.rpm
	rm -f $(PACKAGE_FOLDER)/serai-*.$(MACHINE).rpm
	needs=$$(debian/build/dependencies.sh rpm $(FILES)) && $(PACKAGE_ENVIRONMENT) rpmbuild --quiet -bb --target $(MACHINE)-linux \
	  --define '_topdir $(WORK)/rpm' --define '_dbpath $(WORK)/rpm/database' --define 'serai_version $(VERSION)' \
	  --define 'serai_files $(FILES)' --define "serai_libraries $$needs" debian/build/serai.spec
	mv $(WORK)/rpm/RPMS/*/*.rpm $(PACKAGE_FOLDER)/

check-floor: $(NEEDS_PROGRAMS) $(EMULATOR) $(OLD_GLIBC) $(OLD_LIBRARIES)
	EMULATOR=$(EMULATOR) debian/build/check-floor.sh $(PROGRAM_FOLDER) $(OLD_GLIBC) $(OLD_LIBRARIES)

# An arm64 host builds only its own packages. With PROGRAMS, the cross-built programs are taken from PROGRAMS/arm64.
DIST_ARCHES ?= $(sort $(HOST_ARCH) arm64)
dist: ## the .deb, the .rpm and the tarball for x86-64 and arm64, with SHA256SUMS, in .build/dist
	rm -f $(DIST)/{*.deb,*.rpm,*.tar.gz,SHA256SUMS}
	$(foreach arch,$(DIST_ARCHES),$(MAKE) --no-print-directory check-floor deb rpm tarball ARCH=$(arch) PACKAGE_FOLDER=$(DIST) \
	  $(if $(PROGRAMS),PROGRAMS=$(PROGRAMS)$(addprefix /,$(filter-out $(HOST_ARCH),$(arch)))) &&) true
	cd $(DIST) && sha256sum *.deb *.rpm *.tar.gz >SHA256SUMS
