#!/bin/bash
# build.sh FOLDER: makes the `vmlinuz` and `initrd` of the qemu driver's test guest.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
target=$(realpath -m "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

download() {
  kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image-/ { print $2 }')
  [ -n "$kernel" ] && apt-get download -q "$kernel" busybox-static
}
download || { apt-get update -q && download; }
for package in *.deb; do dpkg -x "$package" unpacked; done
version=${kernel#linux-image-}
[ -d unpacked/lib ] || ln -s usr/lib unpacked/lib
depmod -b unpacked "$version"

mkdir -p root/{bin,dev,proc,modules,www} guest
find unpacked -name busybox -type f -path '*/bin/*' -exec cp {} root/bin/ \;
install "$here/init.sh" root/init
# Numbered in the order of their dependencies.
modprobe -d unpacked -S "$version" --show-depends --all virtio_pci virtio_net virtio_blk button evdev |
  awk '$1 == "insmod" && !seen[$2]++ { print 100 + NR, $2 }' |
  while read -r number file; do cp "$file" "root/modules/$number-$(basename "$file")"; done
(cd root && find . | cpio -o -H newc --quiet) >guest/initrd
cp "unpacked/boot/vmlinuz-$version" guest/vmlinuz
chmod -R a+rX guest
rm -rf "$target"
mv guest "$target"
