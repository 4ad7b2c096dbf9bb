#!/bin/bash
# root.sh ROOT SERAI [PACKAGE...]: makes a root of Debian 12 with systemd, the dependencies of the Debian package SERAI and
# the other packages, for SERAI's architecture. A ROOT that has them all is kept. ROOT.img is its disk.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
root=$1 serai=$2
shift 2
architecture=$(dpkg-deb --field "$serai" Architecture)
read -ra packages <<<"systemd-sysv dbus kmod iproute2 procps $* $(dpkg-deb --field "$serai" Depends | sed 's/ ([^)]*)//g; s/ |[^,]*//g; s/,//g')"

if ! dpkg-query --admindir="$root/var/lib/dpkg" --status "${packages[@]}" >/dev/null 2>&1; then
  mkdir -p "$(dirname "$root")"
  rm -rf "$root.new"
  if [ "$architecture" = "$(dpkg --print-architecture)" ]; then
    options=(--variant=apt --dpkgopt=force-unsafe-io)
  else
    # The packages' scripts would need an emulator.
    # shellcheck disable=SC2016 # The hooks' shell expands them.
    options=(--variant=extract --include='?essential' --include=mawk --extract-hook="$here/configure.sh"
      --setup-hook='for name in bin sbin lib; do mkdir -p "$1/usr/$name" && ln -s "usr/$name" "$1/"; done')
  fi
  mmdebstrap "${options[@]}" --architectures="$architecture" --include="${packages[*]}" \
    bookworm "$root.new" "$("$here/../../../debian/build/sources.sh" bookworm)"
  # A guest starts the services that it needs.
  rm -rf "$root.new"/etc/systemd/system/*.wants "$root" "$root.img"
  mv "$root.new" "$root"
fi

if [ ! -e "$root.img" ]; then
  rm -f "$root.img.new"
  [ ! -d "$root/etc/selinux/default" ] || "$here/label.sh" "$root" "$root" /
  mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$root.img.new" 16G >/dev/null
  mv "$root.img.new" "$root.img"
fi
