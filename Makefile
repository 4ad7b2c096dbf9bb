# Building, running and linting. `make` alone lists the common targets, `make help-all` all of them.
SHELL := /bin/bash
SWIFT ?= swift
BUILD := .build
.DEFAULT_GOAL := help

# Debian's packages, in groups. A target that needs the group PACKAGES.x depends on packages-x. Of `a/b`, either will do.
LIBRARY_PACKAGES := libc6-dev libseccomp-dev libcap-dev libnl-3-dev libsqlite3-dev libgnutls28-dev libmicrohttpd-dev \
  libarchive-dev libnghttp2-dev libyaml-dev libcrypt-dev zlib1g-dev libjemalloc-dev
UI_PACKAGES := python3 esbuild node-preact node-xterm node-chart.js libjs-codemirror
# Installing one flavour of libcurl's headers would remove the other.
PACKAGES.build := pkg-config/pkgconf gcc tzdata iptables $(LIBRARY_PACKAGES) libcurl4-gnutls-dev/libcurl4-openssl-dev $(UI_PACKAGES)
PACKAGES.python := python3-pip python3-venv
PACKAGES.lint := $(PACKAGES.build) $(PACKAGES.python) shellcheck node-typescript eslint
PACKAGES = $(PACKAGES.lint) $(PACKAGES.test) $(if $(CI),$(PACKAGES.cgroups))

# The compiler runs an eighth faster on jemalloc with huge pages.
SWIFT_BUILD := LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always,metadata_thp:always $(SWIFT) build
# Whole modules without debug information take little more than half the time, but any edit compiles its whole module again.
# A job of its own for each module's interface would add a tenth, and the compiler's checks of its own output a few percent.
ONE_BUILD_FLAGS := -debug-info-format none \
  $(addprefix -Xswiftc ,-wmo -num-threads 1 -no-emit-module-separately-wmo -index-ignore-system-modules \
  -Xfrontend -disable-llvm-verify -Xfrontend -sil-verify-none)
# A position-dependent program needs no relocation of its 44,000 pointers at every start, and so no private copy of the
# pages they are in; nobody looks its symbols up.
RELEASE_FLAGS := -c release --static-swift-stdlib -Xlinker -no-pie -Xlinker --no-export-dynamic -debug-info-format none

# Other flags would compile everything in a folder again, so each set of flags has its own folder.
# INCREMENTAL=1 compiles file by file, with debug information.
ifdef INCREMENTAL
DEBUG_FLAGS := --scratch-path $(BUILD)/incremental
DEBUG_FOLDER := $(BUILD)/incremental/debug
else
DEBUG_FLAGS := $(ONE_BUILD_FLAGS)
DEBUG_FOLDER := $(BUILD)/debug
endif

COMMA := ,
# The compiler says for each module that -wmo overrides two flags of SwiftPM, which looks like a broken set-up.
WITHOUT_WMO_NOTICES := sed -u '/whole.module.optimization/d'
# $(call debug_build,TARGETS,OPTIONS) builds these targets of Package.swift and what they need. Without TARGETS it builds all.
debug_build = set -o pipefail; $(if $(strip $(1)),SERAI_TARGETS=$(subst $() ,$(COMMA),$(strip $(1)))) \
  $(SWIFT_BUILD) $(DEBUG_FLAGS) $(2) 2>&1 | $(WITHOUT_WMO_NOTICES)

UI_APP := Sources/Interface/WebUI/app
UI_BUILD := $(BUILD)/ui

COMMON_TARGETS := setup build run check test lint format docs install deb clean help-all
describe = grep -hE "^$(1):.*\#\# " $(MAKEFILE_LIST) | sed -E 's/:.*\#\# /\t/'

help: ## the common targets
	@for target in $(COMMON_TARGETS); do $(call describe,$$target); done | expand -t 10

help-all: ## every target; NAME=list shows the names that bench, fuzz, lint and test-long take
	@$(call describe,[a-z0-9-]+) | sort | expand -t 16

setup: ## install Debian's packages for `make test` and `make lint` now; otherwise each target installs its own
	@debian/build/install-packages.sh $(PACKAGES)

build-inputs: packages-build ui ## all that `swift build` needs: Debian's packages and the web UI

ui: $(UI_BUILD)/embedded.h ## bundle the web UI, for the next Swift build to embed
# The compiler has recorded no dependency on a header that did not exist, so the file that includes it is touched.
$(UI_BUILD)/embedded.h: $(shell find $(UI_APP) -type f) | packages-build
	$(UI_APP)/bundle.py $(UI_BUILD)
	touch CShims/CWebUI/serai_ui.c

build: build-inputs ## debug build of all programs; INCREMENTAL=1, here and for tests, builds file by file with debug information
	$(call debug_build)

.PHONY: build-agent
build-agent: build-inputs
	$(call debug_build,serai serai-supervisor)

run: build-agent ## build, start a development agent, run the example job, show its status and log, stop
	Tests/Support/run-example.sh $(DEBUG_FOLDER)

docs: build-inputs ## regenerate docs/reference from the tables in the code
	$(call debug_build,DocumentationTests,--build-tests)
	SERAI_WRITE_DOCS=1 $(RUN_TESTS) ReferenceTests

format: ## rewrite the sources in the project's format
	$(SWIFT) format format --in-place --recursive --parallel Package.swift Sources cni-plugins Tests

lint.needs = packages-lint

lint.swift.about = Swift's format and documentation
lint.swift.run = $(SWIFT) format lint --strict --recursive --parallel Package.swift Sources cni-plugins Tests

lint.c.about = C, with the compiler's warnings
lint.c.run = find CShims Sources Tests debian -name '*.c' | while read -r file; do \
  clang -fsyntax-only -Wall -Wextra -Werror -I"$$(dirname "$$file")/include" "$$file" || exit 1; done

lint.shell.about = shell scripts, with ShellCheck
lint.shell.run = shellcheck .ci/run $$(find Tests debian docs -name '*.sh')

lint.python.about = Python, with Ruff
lint.python.needs = $(BUILD)/ruff
lint.python.run = $(BUILD)/ruff/bin/ruff check --no-cache --select E4,E7,E9,F Tests Sources

# Debian's ESLint cannot read TypeScript, so it checks what tsc emits.
lint.ui.about = the web UI's TypeScript, with tsc and ESLint
define lint.ui.run
rm -rf $(UI_BUILD)/checked
NODE_PATH=/usr/share/nodejs tsc --project $(UI_APP) --outDir $(UI_BUILD)/checked
cd $(UI_BUILD)/checked && NODE_PATH=/usr/share/nodejs eslint --no-eslintrc --format unix --config $(abspath $(UI_APP))/eslint.json --max-warnings 0 .
endef

clean: ## remove what was built
	rm -rf $(BUILD)

include Tests/Support/tools.mk
include debian/build/release.mk
include debian/packaging.mk
include Tests/tests.mk
include Tests/long.mk
include Tests/Hosts/cgroup-v2.mk
include Tests/Fuzz/fuzz.mk
include Tests/Benchmarks/bench.mk

# --- Targets that take a NAME
#
# Each has a table of variables. The entry `chaos` of the table `long` is:
#
#   long.chaos.about = its description
#   long.chaos.needs = its prerequisites; by default long.needs
#   long.chaos.run   = its commands; by default long.run, in which $(1) is the name

# Some hosts have NAME in their environment. Nor may it reach a nested make, where it would select from another table.
ifneq ($(origin NAME),command line)
NAME :=
endif
MAKEOVERRIDES := $(filter-out NAME=%,$(MAKEOVERRIDES))

define NEWLINE


endef

# The first argument of all these functions is the table.
names = $(sort $(patsubst $(1).%.about,%,$(filter $(1).%.about,$(.VARIABLES))))
is_named = $($(1).$(NAME).about)
chosen = $(if $(NAME),$(if $(call is_named,$(1)),$(NAME)),$(call names,$(1)))
needs = $(foreach name,$(call chosen,$(1)),$(or $($(1).$(name).needs),$($(1).needs)))
commands = $(foreach name,$(call chosen,$(1)),$(or $($(1).$(name).run),$(call $(1).run,$(name)))$(NEWLINE))
print_names = $(foreach name,$(call names,$(1)),$(info $(shell printf %-16s $(name))$($(1).$(name).about)))
list_or_refuse = $(call print_names,$(1))$(if $(filter-out list,$(NAME)),$(error `make $@` has no NAME=$(NAME): use a name above),@:)
recipe = $(if $(call chosen,$(1)),$(call commands,$(1)),$(call list_or_refuse,$(1)))

lint: $(call needs,lint) ## check Swift, C, TypeScript, shell and Python; NAME=swift checks one language
	$(call recipe,lint)

bench: $(call needs,bench) ## the benchmark that NAME gives, or all; as root
	$(call recipe,bench)

fuzz: $(call needs,fuzz) ## the fuzzer that NAME gives, or all, for FUZZ_SECONDS each
	$(call recipe,fuzz)

test-long: $(if $(NAME),$(call needs,long)) ## the long test that NAME gives, or all that have not passed on this commit; as root
	$(if $(NAME),$(call recipe,long),@$(RESUME_LONG_TESTS))

PACKAGE_TARGETS := $(patsubst PACKAGES.%,packages-%,$(filter PACKAGES.%,$(.VARIABLES)))
$(PACKAGE_TARGETS): packages-%:
	@debian/build/install-packages.sh $(PACKAGES.$*)

# No target that `make help-all` lists is a file.
.PHONY: $(PACKAGE_TARGETS) $(shell $(call describe,[a-z0-9-]+) | cut -f1)
