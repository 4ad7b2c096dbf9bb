#!/bin/sh
# make-root.sh PACKAGE ROOT: a Debian root with cloud-init and the package's dependencies, unless ROOT exists.
set -eu
[ ! -d "$2" ] || exit 0
depends=$(dpkg-deb --field "$1" Depends | sed 's/ ([^)]*)//g; s/ |[^,]*//g; s/ //g')
sources=/etc/apt/sources.list.d/debian.sources
[ -f $sources ] || sources=/etc/apt/sources.list
mkdir -p "$(dirname "$2")"
rm -rf "$2.new"
mmdebstrap --variant=apt --include="systemd-sysv,dbus,linux-image-cloud-amd64,iproute2,cloud-init,curl,$depends" \
  bookworm "$2.new" $sources
mv "$2.new" "$2"
