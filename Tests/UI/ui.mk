# The web UI: its bundle, its linters, its tests in a browser and its benchmark.
UI_APP := Sources/Interface/WebUI/app
UI_BUILD := $(BUILD)/ui
# What the bundle is made with and of.
UI_PACKAGES := esbuild node-preact node-xterm node-chart.js libjs-codemirror python3
PACKAGES += $(UI_PACKAGES) node-typescript eslint chromium-headless-shell fonts-dejavu-core

ui: $(UI_BUILD)/embedded.h ## bundle the web UI, for the next Swift build to embed
# The compiler has recorded no dependency on a header that did not exist, so the file that includes it is touched.
$(UI_BUILD)/embedded.h: $(shell find $(UI_APP) -type f) | setup
	$(UI_APP)/bundle.py $(UI_BUILD)
	touch CShims/CWebUI/serai_ui.c
build test run release: ui

# Debian's ESLint cannot read TypeScript, so it checks what tsc emits.
lint: lint-ui
lint-ui: setup
	rm -rf $(UI_BUILD)/checked
	NODE_PATH=/usr/share/nodejs tsc --project $(UI_APP) --outDir $(UI_BUILD)/checked
	cd $(UI_BUILD)/checked && NODE_PATH=/usr/share/nodejs eslint --no-eslintrc --format unix --config $(abspath $(UI_APP))/eslint.json --max-warnings 0 .

UI_PYTHON := $(UI_BUILD)/venv/bin/python
$(UI_BUILD)/venv/complete: | setup
	python3 -m venv $(@D) && $(@D)/bin/pip install --quiet 'playwright>=1.50,<2'
	touch $@

# Unpacked and not installed: the package would start a service.
$(UI_BUILD)/nginx: | setup
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && { apt-get download -q nginx || { apt-get update -q && apt-get download -q nginx; }; } && dpkg -x nginx_*.deb .
	mv $@.new $@

UI_TEST_TOOLS := $(UI_BUILD)/venv/complete $(UI_BUILD)/nginx $(BUILD)/oidc-provider
UI_TESTS = $(UI_PYTHON) Tests/UI/browser_tests.py $(BUILD)/debug --nginx $(UI_BUILD)/nginx/usr/sbin/nginx \
  --oidc-provider $(BUILD)/oidc-provider/bin/oidc-provider-mock
test-tools: $(if $(FILTER),,$(UI_TEST_TOOLS))

test-ui: ui $(UI_TEST_TOOLS) ## the web UI in Chromium against real agents; as root. UI_FILTER=text runs only matching tests
	$(SWIFT) build
	$(UI_TESTS) $(if $(UI_FILTER),-k $(UI_FILTER))

bench-ui: $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BENCH_NOMAD) $(UI_BUILD)/venv/complete ## bytes and time to the first job list beside Nomad's UI, and 10,000 allocations; as root
	$(UI_PYTHON) Tests/Benchmarks/ui.py $(BENCH_PROGRAMS) --nomad $(BENCH_NOMAD)

.PHONY: ui lint-ui test-ui bench-ui
