#!/bin/sh
# substvars.sh PROGRAMS [SYSROOT]: the substitution variables of debian/control.
set -eu
libraries=$("$(dirname "$0")/build/dependencies.sh" deb "$1")
echo "libraries:Depends=$libraries"

# What is linked statically or bundled into the web UI.
sources() { dpkg-query --show --showformat='${source:Package} (= ${source:Version})\n' "$@"; }
static="libc6-dev libstdc++6 libseccomp-dev libcap-dev libnl-3-dev libjemalloc-dev"
{
  sources node-preact node-xterm node-chart.js libjs-codemirror
  for package in $static; do
    if [ -n "${2:-}" ]; then sed -n "s/^$package //p" "$2/packages.txt"; else sources "$package"; fi
  done
} | sort -u | paste -sd, | sed 's/,/, /g; s/^/embedded:Built-Using=/'
