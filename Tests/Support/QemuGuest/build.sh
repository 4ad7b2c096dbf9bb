#!/bin/bash
# build.sh FOLDER: makes the `vmlinuz` and `initrd` of the qemu driver's test guest.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
target=$(realpath -m "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

"$here/kernel.sh" kernel bookworm amd64 linux-image-cloud-amd64
mkdir guest
"$here/initrd.sh" kernel "$here/init.sh" virtio_pci virtio_net virtio_blk button evdev >guest/initrd
cp kernel/vmlinuz guest/
chmod -R a+rX guest
rm -rf "$target"
mv guest "$target"
