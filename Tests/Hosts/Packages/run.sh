#!/bin/bash
# run.sh PACKAGES GLIBC ROOT: installs what `make dist` wrote to PACKAGES, and this commit by `make install` from a clone. Each
# goes into a copy of ROOT (old-host.sh) and runs the example job there. The clone builds its programs, unless PROGRAMS names some.
# The other architecture's packages must all hold the same files; `make test-long NAME=hosts` runs its .deb.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
packages=$(realpath "$1") old_host=$3
[ -d "$old_host" ] || "$here/old-host.sh" "$old_host" "$2"
work=$(mktemp -d /var/tmp/serai-packages.XXXXXX)
trap 'rm -rf "$work"' EXIT
root=$work/root machine=$(uname -m)

begin() {
  echo "== $1"
  rm -rf "$root" && cp -a "$old_host" "$root"
  cp "$here/../../Support/run-example.sh" "$root/"
}

# Runs a command on the old host. Its mounts, its network and all its processes end with it.
inside() {
  # shellcheck disable=SC2016 # The inner shell expands them.
  unshare --mount --net --pid --fork --kill-child sh -ec '
    ip link set lo up
    mount --bind "$0" "$0" && cd "$0"
    mount -t proc proc proc && mount --rbind /sys sys && mount --rbind /dev dev && mount -t tmpfs tmpfs run
    mkdir -p old && pivot_root . old && umount -l /old
    env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"' "$root" "$@"
}

# example FOLDER: the installed serai of this folder finds its libraries and programs, and runs the example job.
example() {
  inside "$1/serai" doctor >"$work/log" || true
  if [ "$(grep -cE '^ok +(libraries|programs) ' "$work/log")" != 2 ]; then cat "$work/log"; exit 1; fi
  if ! inside /run-example.sh "$1" >"$work/log" 2>&1 || ! grep -A1 'serai alloc logs' "$work/log" | grep -qi hello; then
    cat "$work/log"
    exit 1
  fi
  echo "the example job ran"
}

# Leaves the libraries under the names that RHEL gives them.
imitate_rhel() {
  rm "$root"/usr/lib/*/libcurl-gnutls.* "$root/etc/debian_version"
  cp -L "$root/lib/$machine-linux-gnu/libcrypt.so.1" "$root/lib64/libcrypt.so.2"
  rm "$root"/lib/*/libcrypt.so.1*
  ldconfig -X -r "$root"
}

(cd "$packages" && sha256sum --check --quiet SHA256SUMS)
for deb in "$packages"/serai_*.deb; do
  architecture=$(dpkg-deb --field "$deb" Architecture | sed 's/amd64/x86_64/; s/arm64/aarch64/')
  echo "== the three packages for $architecture hold the same files"
  mkdir "$work"/{deb,rpm,tar}
  dpkg-deb --extract "$deb" "$work/deb"
  bsdtar -x -C "$work/rpm" -f "$packages"/serai-*."$architecture".rpm
  tar -x -C "$work/tar" --strip-components=1 -f "$packages"/serai-*-"$architecture".tar.gz
  diff -r "$work"/{deb,rpm}/usr/lib/serai
  diff -r "$work"/{deb,rpm}/etc
  for program in "$work"/deb/usr/lib/serai/serai*; do cmp "$program" "$work/tar/$(basename "$program")"; done
  rm -rf "$work"/{deb,rpm,tar}
done

begin "the .deb"
cp "$packages"/serai_*_"$(dpkg --print-architecture)".deb "$root/serai.deb"
inside dpkg --install /serai.deb >/dev/null
example /usr/bin

begin "the .rpm"
imitate_rhel
# rpm knows only of packages, so one stands for what the root has.
cat >"$work/host.spec" <<END
Name: host
Version: 1
Release: 1
Summary: host
License: none
Provides: /bin/sh ca-certificates e2fsprogs iptables tzdata libcrypt.so.2()(64bit)
Provides: $(find "$root"/{,usr/}lib/"$machine"-linux-gnu -maxdepth 1 -type f -name 'lib*.so*' | "$(rpm --eval '%_rpmconfigdir')/elfdeps" --provides | xargs)
%description
%files
END
rpmbuild --quiet -bb --define "_topdir $work/rpm" --define "_dbpath $work/rpm/database" "$work/host.spec"
rpm=(rpm --root "$root" --dbpath /var/lib/rpm --force-debian)
"${rpm[@]}" --install "$work"/rpm/RPMS/*/host-*.rpm "$packages"/serai-*."$machine".rpm
example /usr/bin
"${rpm[@]}" --erase serai
[ ! -e "$root/usr/lib/serai" ]

begin "the tarball"
imitate_rhel
mkdir "$root/opt/serai"
tar -x -C "$root/opt/serai" --strip-components=1 -f "$packages"/serai-*-"$machine".tar.gz
inside /opt/serai/install.sh
rm -r "$root/opt/serai"
example /usr/local/bin

begin "make install from a clone"
git clone --quiet "file://$(git -C "$here" rev-parse --show-toplevel)" "$work/clone"
env -u MAKEFLAGS make --no-print-directory -C "$work/clone" install DESTDIR="$root" >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }
rm -rf "$work/clone"
example /usr/local/bin
