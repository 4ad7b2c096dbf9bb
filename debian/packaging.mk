# make install, make tarball and make deb. Each makes a release build first, unless PROGRAMS names a folder with the programs.
PROGRAM_FOLDER = $(abspath $(or $(PROGRAMS),$(BUILD)/dist))
NEEDS_PROGRAMS := $(if $(PROGRAMS),,release)

# Empty outside a git checkout, also where another project's checkout lies above.
GIT = $(if $(wildcard .git),git,true)
COMMIT = $(shell $(GIT) rev-parse HEAD)$(if $(shell $(GIT) status --porcelain --untracked-files=no),+CHANGES)
RELEASE_VERSION = $(shell sed -n 's/.*let text = "\(.*\)"/\1/p' Sources/Core/Model/Cluster/SeraiVersion.swift)
# A later commit has a higher version, so that apt takes its package for an upgrade.
VERSION ?= $(RELEASE_VERSION)$(shell TZ=UTC $(GIT) log -1 --date=format-local:%Y%m%d.%H%M%S --format=+git%cd.%h)
DEB = $(BUILD)/serai_$(VERSION)_$(shell dpkg --print-architecture).deb
TARBALL = serai-$(VERSION)-linux-$(shell uname -m)

.PHONY: commit-header install uninstall tarball deb deb-setup

# For `serai version`. The compiler does not notice a header that appears, so its one includer is touched too.
setup: commit-header
commit-header:
	@line='#define SERAI_COMMIT "$(or $(COMMIT),unknown)"'; grep -sqxF "$$line" CShims/CCommit/commit.h || \
	  { echo "$$line" >CShims/CCommit/commit.h && touch CShims/CCommit/serai_commit.c; }

install: $(NEEDS_PROGRAMS) ## install the programs, unit, configuration, man page and completions; PREFIX=/usr/local, DESTDIR=
	debian/common/install.sh $(PROGRAM_FOLDER)

uninstall: ## remove what `make install` installed, except the configuration and the data
	debian/common/install.sh --uninstall

tarball: $(NEEDS_PROGRAMS) ## the programs with an install script, as .build/serai-*.tar.gz
	rm -rf $(BUILD)/tarball $(BUILD)/serai-*.tar.gz && mkdir -p $(BUILD)/tarball/$(TARBALL)
	install -s $(addprefix $(PROGRAM_FOLDER)/,serai serai-supervisor serai-cni serai-device-nvidia serai-proxy) $(BUILD)/tarball/$(TARBALL)
	cp -r debian/common/* README.md LICENSE docs $(BUILD)/tarball/$(TARBALL)
	tar -C $(BUILD)/tarball --owner=0 --group=0 --sort=name -czf $(BUILD)/$(TARBALL).tar.gz $(TARBALL)
	rm -rf $(BUILD)/tarball

deb-setup:
	@$(MAKE) --no-print-directory setup PACKAGES='debhelper dpkg-dev build-essential lintian'

# dpkg-buildpackage works on a copy of debian/, so that the checkout stays clean and the changelog can name the commit.
deb: deb-setup $(NEEDS_PROGRAMS) ## the Debian package, as .build/serai_*.deb, checked by lintian; LINTIAN=true skips that
	rm -rf $(BUILD)/deb $(BUILD)/serai_*.deb && mkdir -p $(BUILD)/deb/source && cp -r debian $(BUILD)/deb/source
	sed -i '1s/(.*)/($(VERSION))/' $(BUILD)/deb/source/debian/changelog
	cd $(BUILD)/deb/source && env -u MAKEFLAGS -u CONFDIR -u DATADIR SOURCE=$(CURDIR) PROGRAMS=$(PROGRAM_FOLDER) \
	  dpkg-buildpackage --build=binary --no-sign --no-pre-clean
	mv $(BUILD)/deb/*.deb $(BUILD)/ && rm -rf $(BUILD)/deb
	$(or $(LINTIAN),lintian --allow-root --fail-on error --fail-on warning) $(DEB)
