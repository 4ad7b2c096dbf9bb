#!/bin/sh
# build.sh FOLDER: makes an OCI layout with the images nginx, redis and postgres from this host's Debian packages.
# They share a base layer, start as root, and have entry scripts that do what those of the official images do.
set -eu
here=$(dirname "$(readlink -f "$0")")
layout=$(readlink -m "$1")
work=$(mktemp -d "$layout.XXXXXX")
trap 'rm -rf "$work"' EXIT
umask 022

buildah() { command buildah --root "$work/storage" --runroot "$work/run" --storage-driver vfs "$@"; }

# collect NAME PATH...: copies files and folders, and the libraries that they load, into the build context.
collect() {
  target=$work/context/$1
  shift
  mkdir -p "$target"
  {
    printf '%s\n' "$@"
    find -L "$@" -type f \( -perm -u+x -o -name '*.so*' \) -exec ldd {} + 2>/dev/null |
      awk '$2 == "=>" { print $3 }'
  } | sed 's|^/lib|/usr/lib|' | sort -u | while read -r path; do
    [ -e "$work/context/base$path" ] || echo "${path#/}"
  done | tar -C / -chf - --exclude man -T - | tar -C "$target" -xf -
}

tools="sh bash cat chmod chown echo env find grep id ln locale ls mkdir mktemp rm sed setpriv sleep sort stat touch"
# shellcheck disable=SC2046,SC2086 # One argument for each tool.
collect base $(printf '/usr/bin/%s ' $tools) /usr/lib64/ld-linux-x86-64.so.2 /usr/lib/locale/C.utf8 /etc/debian_version \
  /usr/lib/os-release
(
  cd "$work/context/base"
  mkdir -p usr/sbin usr/local/bin run var/log root
  mkdir -m 1777 tmp
  for folder in bin sbin lib lib64; do ln -s usr/$folder $folder; done
  ln -s ../run var/run
  printf '%s\n' root:x:0:0::/root:/bin/bash nobody:x:65534:65534::/nonexistent:/bin/false >etc/passwd
  printf '%s\n' root:x:0: nogroup:x:65534: >etc/group
)
postgres=$(find /usr/lib/postgresql -mindepth 1 -maxdepth 1 | sort -V | tail -n 1)
collect nginx /usr/sbin/nginx
collect redis /usr/bin/redis-server /usr/bin/redis-cli
collect postgres "$postgres/lib/plpgsql.so" "$postgres/lib/dict_snowball.so" "$postgres/bin/postgres" "$postgres/bin/initdb" \
  "$postgres/bin/pg_ctl" "$postgres/bin/psql" "/usr/share/postgresql/${postgres##*/}" /usr/share/zoneinfo/UTC \
  /usr/share/zoneinfo/Etc
cp "$here"/*.sh "$here/nginx.conf" "$work/context"

for image in nginx redis postgres; do
  buildah bud --quiet --layers --pull-never --isolation chroot --format docker --build-arg "POSTGRES=$postgres" \
    --target "$image" --tag "$image" --file "$here/Containerfile" "$work/context" >/dev/null
  buildah push --quiet "$image" "oci:$work/layout:$image"
done
rm -rf "$layout"
mv "$work/layout" "$layout"
