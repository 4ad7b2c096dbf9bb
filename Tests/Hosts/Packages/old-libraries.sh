#!/bin/bash
# old-libraries.sh LIBRARIES BUNDLE...: runs the tests of what C libraries do on those of a folder, in a network namespace.
# The tests that use libcurl run again with its OpenSSL flavour.
set -euo pipefail
libraries=$(realpath "$1")
shift
with_curl='^(HTTPTests|ArtifactTests|ImagesTests|CloudTests|LogForwardingTests)[.]|[.](TrustTests|ImageJobTests|ExecSessionTests)/'
others='^(DigestsTests|StorageTests|GRPCTests|TLSTests|JWTTests|TransportTests|YAMLTests|ProxyTests)[.]|[.](HelloJobTests|APITests|JobLogsTests)/'
# It runs the host's curl and builds images of the host's programs, which need the host's libraries.
host_programs=nginxRedisAndPostgreSQL

# A library that cannot be loaded stands for one that the host lacks.
hidden=$(mktemp -d)
trap 'rm -rf "$hidden"' EXIT
touch "$hidden/libcurl-gnutls.so.4"

failed=0
# run FLAVOUR LIBRARY_PATH FILTER BUNDLE
run() {
  echo "== $(basename "$4") on Debian 11's libraries, libcurl with $1"
  # shellcheck disable=SC2016 # The inner shell expands them.
  unshare --net sh -ec '
    ip link set lo up && ip link add eth0 type veth peer name eth0p && ip address add 10.99.0.1/24 dev eth0
    ip link set eth0p up && ip link set eth0 up && ip route add default dev eth0
    LD_LIBRARY_PATH=$0 exec "$@"' "$2" "$(realpath "$4")" --testing-library swift-testing --no-parallel --filter "$3" \
    --skip "$host_programs" || failed=1
}
for bundle in "$@"; do
  run GnuTLS "$libraries" "$with_curl|$others" "$bundle"
  run OpenSSL "$hidden:$libraries" "$with_curl" "$bundle"
done
exit $failed
