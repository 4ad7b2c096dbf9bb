#!/bin/bash
# old-host.sh ROOT GLIBC: makes a root that is as old as any supported host: Debian 11, with the glibc 2.34 of the folder GLIBC.
set -euo pipefail
root=$1.new glibc=$2
rm -rf "$root"
libraries=$(sed -n 's/^[^#].*; //p' "$(dirname "$0")/../../../debian/build/libraries.txt" | sed 's/([^)]*)//g; s/|//' | grep -v jemalloc | xargs)
mmdebstrap --quiet --variant=essential --dpkgopt=force-unsafe-io --include="mount ca-certificates e2fsprogs iptables tzdata $libraries" bullseye "$root" \
  "$("$(dirname "$0")/../../../debian/build/sources.sh" bullseye)"

# RHEL's loader searches /lib64 and the cache, which names Debian's directories.
for file in "$glibc"/*; do
  name=$(basename "$file")
  rm -f "$root"/lib{,64}/"$name" "$root"/lib/*-linux-gnu/"$name"
  cp "$file" "$root/lib/$(uname -m)-linux-gnu/"
  case $name in ld-*) for folder in lib lib64; do install -D "$file" "$root/$folder/$name"; done ;; esac
done
rm "$root"/lib/*-linux-gnu/*-2.31.so
ldconfig -r "$root"
sed -i '/^Package: libc6$/,/^$/s/^Version: .*/Version: 2.34/' "$root/var/lib/dpkg/status"
[ "$(chroot "$root" getconf GNU_LIBC_VERSION)" = "glibc 2.34" ]
mv "$root" "$1"
