# The mesh's proxy: its benchmark and its fuzz target.
BENCH_PROGRAMS ?= $(BUILD)/dist

bench-proxy: setup $(if $(filter file,$(origin BENCH_PROGRAMS)),release) $(BUILD)/consul ## the mesh's proxy beside `consul connect proxy`; as root
	unshare --net Tests/Benchmarks/proxy.py $(BENCH_PROGRAMS) --consul $(BUILD)/consul/usr/bin/consul

fuzz-proxy: ## fuzzes the proxy's filters of HTTP/1 and HTTP/2 for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Proxy/FuzzProxy.swift
	printf 'POST /?a HTTP/1.1\r\nContent-Length: 1\r\n\r\nab' >.build/fuzz-proxy/corpus/http1
	printf 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0\0\0\2\1\5\0\0\0\1\202\204' >.build/fuzz-proxy/corpus/http2
	printf 'spiffe://a/ns/b/dc/c/svc/%%64' >.build/fuzz-proxy/corpus/id
	$(call fuzz_run,proxy)

.PHONY: bench-proxy
