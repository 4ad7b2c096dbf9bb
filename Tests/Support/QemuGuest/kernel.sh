#!/bin/bash
# kernel.sh FOLDER SUITE ARCHITECTURE PACKAGE: unpacks the kernel that a meta package of Debian names, unless FOLDER exists.
# FOLDER gets `vmlinuz`, `lib/modules` and a static `busybox`. The host's package lists are not touched.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
target=$(realpath -m "$1") suite=$2 architecture=$3 package=$4
[ ! -d "$target" ] || exit 0
rm -rf "$target.new"
mkdir -p "$target.new"/{lists/partial,kernel/lib}
cd "$target.new"

"$here/../../../debian/build/sources.sh" "$suite" >sources.list
apt=(-q -o "Dir::Etc::sourcelist=$PWD/sources.list" -o Dir::Etc::sourceparts=- -o "Dir::State::lists=$PWD/lists"
  -o Dir::State::status=/dev/null -o "Dir::Cache=$PWD" -o Acquire::Languages=none -o APT::Sandbox::User=root
  -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture")
apt-get "${apt[@]}" update
image=$(apt-cache "${apt[@]}" depends "$package" | awk '/Depends: linux-image-/ { print $2 }')
apt-get "${apt[@]}" download "$image" busybox-static
for archive in *.deb; do dpkg -x "$archive" unpacked; done

version=${image#linux-image-}
[ -d unpacked/lib ] || ln -s usr/lib unpacked/lib
mv unpacked/lib/modules kernel/lib/
mv "unpacked/boot/vmlinuz-$version" kernel/vmlinuz
find unpacked -name busybox -type f -path '*/bin/*' -exec mv {} kernel/ \;
# Unpacking them costs an emulated processor seconds at each boot.
find kernel/lib -name '*.ko.xz' -not -path '*/drivers/gpu/*' -exec unxz {} +
depmod -b kernel "$version"
mv kernel "$target"
rm -rf "$target.new"
