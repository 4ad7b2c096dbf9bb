#!/bin/sh
# run.sh PACKAGE ROOT FOLDER LAYOUT...: runs guest.sh in a Debian guest without a network, once for each cgroup layout.
# ROOT is made on first use, with systemd and the package's dependencies and nothing else. The kernel and the logs go to FOLDER.
set -eu
package=$1 root=$2 folder=$3
shift 3
here=$(dirname "$0")
guests=$here/../../Support/QemuGuest
mkdir -p "$folder"
work=$(mktemp -d "$folder/work.XXXXXX")
trap 'rm -rf "$work"' EXIT

kernel=$folder/bookworm-linux-image-cloud-amd64
"$guests/kernel.sh" "$kernel" bookworm amd64 linux-image-cloud-amd64
"$guests/root.sh" "$root" "$package"

files=$work/files
mkdir "$files"
cp "$package" "$files/first.deb"
cp "$here/guest.sh" "$files/"
"$guests/libraries.sh" "$package" "$files"

# The same files under a higher version. dpkg replaces them all, which is what an upgrade looks like to running programs.
dpkg-deb --raw-extract "$package" "$work/next"
sed -i '/^Version:/s/$/.1/' "$work/next/DEBIAN/control"
dpkg-deb -Znone --build "$work/next" "$files/second.deb" >/dev/null

for layout in "$@"; do
  log=$folder/$layout.log
  echo "booting with cgroup $layout; the console goes to $log too"
  "$guests/boot.sh" "$root" "$kernel" "$files" "$layout" "$log" </dev/null ||
    { echo "the guest with cgroup $layout failed" >&2; exit 1; }
done
