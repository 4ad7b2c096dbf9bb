# The commit of the last release in docs/operate/upgrading.md.
LAST_RELEASE := 3fba15c7
RELEASED := $(BUILD)/released/$(LAST_RELEASE)
RELEASED_PROGRAMS := serai serai-supervisor serai-cni serai-proxy

# Only the programs are kept.
$(RELEASED): | setup
	@git cat-file -e '$(LAST_RELEASE)^{commit}' || \
	  { echo "the release $(LAST_RELEASE) is built from the history: use a full clone, or run 'git fetch --unshallow'"; exit 1; }
	rm -rf $@.new && mkdir -p $@.new/source $@.new/programs
	set -o pipefail; git archive $(LAST_RELEASE) | tar -x -C $@.new/source
	cd $@.new/source && SERAI_TARGETS=$$(tr ' ' , <<<'$(RELEASED_PROGRAMS)') LD_PRELOAD=libjemalloc.so.2 \
	  $(SWIFT) build $(ONE_BUILD_FLAGS)
	cp $(addprefix $@.new/source/.build/debug/,$(RELEASED_PROGRAMS)) $@.new/programs
	mv $@.new/programs $@ && rm -rf $@.new

test-upgrade: setup $(BUILD)/vault $(RELEASED) ## build the last release, and upgrade a busy cluster of it one agent at a time; as root
	$(SWIFT) build --build-tests
	SERAI_RELEASED=$(abspath $(RELEASED)) $(SWIFT) test --skip-build --no-parallel --filter 'MixedClusterTests|RollingUpgradeTests'

.PHONY: test-upgrade
