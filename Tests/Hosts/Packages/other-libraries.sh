#!/bin/bash
# other-libraries.sh LIBRARIES BUNDLE...: runs the tests of what C libraries do on those of a folder, in a network namespace.
# The tests that use libcurl run again with its OpenSSL flavour.
set -euo pipefail
libraries=$(realpath "$1")
# Newer libraries need their own glibc and its loader. A folder that has those is laid over the host's, for this script alone.
# So is the openssl that came with it: the host's crashes on a newer libcrypto.
if [ -e "$libraries/libc.so.6" ] && [ -z "${LIBRARIES_LAID_OVER:-}" ]; then
  # shellcheck disable=SC2016 # The inner shell expands them.
  LIBRARIES_LAID_OVER=1 exec unshare --mount sh -ec '
    mount --bind "$0/../../bin/openssl" /usr/bin/openssl
    mount -t overlay libraries -o "lowerdir=$0:$1" "$1"
    shift && exec "$@"' "$libraries" "/usr/lib/$(uname -m)-linux-gnu" "$0" "$@"
fi
name=$1
# Tasks and images are made of what is below /usr.
[ -z "${LIBRARIES_LAID_OVER:-}" ] || libraries=/usr/lib/$(uname -m)-linux-gnu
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
  echo "== $(basename "$4") on the libraries of $name, libcurl with $1"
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
