#!/bin/sh
# libraries.sh SERAI FILES: adds to boot.sh's FILES the toolchain's libraries, if the Debian package SERAI has a debug build.
set -eu
program=$(mktemp)
trap 'rm -f "$program"' EXIT
dpkg-deb --fsys-tarfile "$1" | tar -xO ./usr/libexec/serai/serai >"$program"
chmod +x "$program"
ldd "$program" 2>/dev/null | awk '$3 ~ /\/swift\// { print $3 }' | while read -r library; do
  install -D "$library" "$2/root$library"
done
