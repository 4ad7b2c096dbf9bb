#!/bin/bash
# compose-images.sh postgres|adminer: builds a stand-in for that image of docs/start/compose.md, and loads it into the agent.
#
# Tests cannot reach Docker Hub. These images have Debian's builds of the same programs, with the users, ports, paths and
# variables that the page relies on.
set -euo pipefail

work=$(mktemp -d -p "$PWD")
trap 'rm -rf "$work"' EXIT
image=$work/layout:v1

# Copies programs or modules of the host into the image, with the libraries that they need.
add_programs() {
  cp --parents "$@" .
  { ldd "$@" || true; } | awk '/^\t/ && match($0, /\/[^ ]+/) { print substr($0, RSTART, RLENGTH) }' | sort -u | xargs -r cp --parents -t .
}

fill_postgres() {
  local home
  home=$(printf '%s\n' /usr/lib/postgresql/* | sort -V | tail -n 1)
  add_programs "$home"/bin/{initdb,pg_isready,postgres,psql} "$home"/lib/{dict_snowball,plpgsql}.so /usr/bin/setpriv
  cp -r --parents /usr/share/postgresql /usr/share/zoneinfo/{UTC,Etc} .
  install -d -o 999 -g 999 var/run/postgresql var/lib/postgresql/data

  cat >start.sh <<'END'
if [ "$(id -u)" = 0 ]; then
  chown postgres "$PGDATA"
  chmod 700 "$PGDATA"
  exec /usr/bin/setpriv --reuid 999 --regid 999 --clear-groups /bin/sh -e "$0"
fi
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  echo "${POSTGRES_PASSWORD:?}" >/tmp/password
  initdb --auth-local trust --auth-host scram-sha-256 --pwfile /tmp/password
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
exec postgres -h '*'
END
  tag=15
  settings=(--config.env "PATH=$home/bin:/bin" --config.env PGDATA=/var/lib/postgresql/data --config.volume /var/lib/postgresql/data)
}

fill_adminer() {
  add_programs /usr/bin/php "$(php -r 'echo PHP_EXTENSION_DIR;')/pgsql.so"
  cp -r --parents /usr/share/zoneinfo/{UTC,Etc} .
  install -D /usr/share/adminer/adminer.php var/www/html/index.php

  echo 'exec /usr/bin/php -d extension=pgsql -d session.save_path=/tmp -S 0.0.0.0:8080 -t /var/www/html' >start.sh
  tag=4.8.1
  settings=(--config.env PATH=/bin --config.user adminer)
}

umoci init --layout "$work/layout"
umoci new --image "$image"
umoci unpack --image "$image" "$work/bundle"
cd "$work/bundle/rootfs"

mkdir etc
mkdir -m 1777 tmp
printf '%s\n' root:x:0:0::/:/bin/sh "$1:x:999:999::/:/bin/sh" >etc/passwd
add_programs /bin/busybox
for applet in sh id chown chmod; do ln -s busybox "bin/$applet"; done
"fill_$1"

umoci repack --image "$image" "$work/bundle"
umoci config --image "$image" --config.cmd /bin/sh --config.cmd=-e --config.cmd /start.sh --config.stopsignal SIGINT "${settings[@]}"
tar -C "$work/layout" -cf "$work/image.tar" .
serai image load -name "$1:$tag" "$work/image.tar"
