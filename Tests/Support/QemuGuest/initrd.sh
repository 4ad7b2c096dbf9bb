#!/bin/bash
# initrd.sh KERNEL INIT MODULE...: prints an initial root with the script INIT, and busybox and the modules of the folder KERNEL.
set -euo pipefail
kernel=$1 init=$2
shift 2
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
mkdir "$root"/{bin,dev,proc,modules}
cp "$kernel/busybox" "$root/bin/"
install "$init" "$root/init"
# Numbered in the order of their dependencies.
modprobe -d "$kernel" -S "$(ls "$kernel/lib/modules")" --show-depends --all "$@" |
  awk '$1 == "insmod" && !seen[$2]++ { print 100 + NR, $2 }' |
  while read -r number file; do cp "$file" "$root/modules/$number-$(basename "$file")"; done
cd "$root" && find . | cpio -o -H newc --quiet
