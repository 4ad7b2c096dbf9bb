# The packages and the old libraries of other distributions, without virtual machines.
.PHONY: test-packages test-old-libraries

# A folder that `make dist` wrote. Unless it is given, that is run.
DIST_PACKAGES ?=
test-packages: $(if $(DIST_PACKAGES),,dist) $(OLD_GLIBC) ## install each package, and `make install` from a clone, in a root with glibc 2.34, and run the example job; as root
	@$(MAKE) --no-print-directory setup PACKAGES='mmdebstrap rpm libarchive-tools'
	PROGRAMS=$(abspath $(PROGRAMS)) Tests/Hosts/Packages/run.sh $(or $(DIST_PACKAGES),$(DIST)) $(OLD_GLIBC) $(BUILD)/old-host

test-old-libraries: build-tests test-tools $(OLD_LIBRARIES) ## the tests of what libraries do, on Debian 11's, with libcurl for GnuTLS and for OpenSSL; as root
	Tests/Hosts/Packages/old-libraries.sh $(OLD_LIBRARIES) $(BUILD)/debug/seraiPackageTests.xctest
