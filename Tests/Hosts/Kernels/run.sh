#!/bin/bash
# run.sh PACKAGES FOLDER HOST...: runs guest/main.py in each guest, one after the other, and ends with their times and results.
# PACKAGES is a folder with Serai's Debian packages. Kernels, roots and logs are kept in FOLDER.
# With GUEST_SHELL=1 a guest has a shell on its console, and runs until that ends.
set -euo pipefail
packages=$1 folder=$2
shift 2
here=$(dirname "$0")
guests=$here/../../Support/QemuGuest

# visit HOST, in a subshell.
visit() {
  suite=bookworm architecture=amd64 flavour=cloud-amd64 cgroups=v2 parts=tour
  case $1 in
    5.10) suite=bullseye parts="tour unmapped" ;;
    5.10-v1) suite=bullseye parts="tour unmapped" cgroups=v1 ;;
    # 6.1, with what 5.14 and 5.15 lack refused.
    5.15) parts="tour unmapped imitation" ;;
    6.1) ;;
    6.12) suite=trixie ;;
    # RHEL 10 has this version of Linux.
    selinux) suite=trixie parts="tour selinux xtables"; export GUEST_SECURITY=selinux ;;
    apparmor) parts="tour apparmor"; export GUEST_SECURITY=apparmor ;;
    extras) parts=extras ;;
    small) parts=density; export GUEST_MEMORY=1024 ;;
    arm64) architecture=arm64 flavour=cloud-arm64 ;;
    arm64-16k) suite=trixie architecture=arm64 flavour=arm64-16k; export GUEST_CPU=neoverse-n1 ;;
    *) echo "$1 is no guest: see $0" >&2; exit 2 ;;
  esac
  package=$(find "$packages" -maxdepth 1 -name "serai_*_$architecture.deb" | sort -V | tail -1)
  [ -n "$package" ] || { echo "$packages has no package for $architecture" >&2; exit 2; }
  kernel=$folder/$suite-linux-image-$flavour root=$folder/hosts-$architecture
  programs=(python3 busybox-static openjdk-17-jre-headless)
  if [ -n "${GUEST_SECURITY:-}" ]; then
    root=$folder/confined-$architecture
    programs+=(apparmor selinux-policy-default)
    # The guest counts time by its instructions, so that a busy host does not set off the watchdog.
    [ "${ACCEL:-}" = kvm ] || export ACCEL=tcg QEMU_OPTIONS="-icount shift=1"
  elif [ $architecture = amd64 ]; then
    programs+=(nfs-kernel-server xfsprogs btrfs-progs ufw firewalld)
  fi
  "$guests/kernel.sh" "$kernel" $suite $architecture "linux-image-$flavour"
  "$guests/root.sh" "$root" "$package" "${programs[@]}"

  files=$(mktemp -d "$folder/work.XXXXXX")
  trap 'rm -rf "$files"' EXIT
  cp "$package" "$files/serai.deb"
  cp "$here"/guest/*.py "$files/"
  "$guests/libraries.sh" "$package" "$files"
  javac --release 17 -d "$files/root/usr/share/tour" "$here/guest/Hello.java"
  [ "$1" != 5.15 ] || cc -O2 -o "$files/root/usr/share/tour/older-kernel" "$here/../../Support/OlderKernel/older-kernel.c"
  [ "$1" != selinux ] || install -D -m 644 -t "$files/root/etc/systemd/system/guest.service.d" "$here/guest/unconfined.conf"
  printf '#!/bin/sh\npython3 -u main.py %s\n' "$cgroups $parts${GUEST_SHELL:+ & exec bash}" >"$files/guest.sh"
  chmod +x "$files/guest.sh"
  [ -n "${GUEST_SHELL:-}" ] || exec </dev/null
  "$guests/boot.sh" "$root" "$kernel" "$files" $cgroups "$folder/host-$1.log"
}

mkdir -p "$folder"
summary="" status=0
trap 'exit 130' INT
for host in "$@"; do
  echo "== guest $host"
  SECONDS=0 result=passed
  # Not as a condition, which would turn -e off inside.
  set +e
  (set -e; visit "$host")
  # shellcheck disable=SC2181
  [ $? = 0 ] || result=FAILED status=1
  set -e
  summary+=$(printf '\n%6d s  %s  %s' $SECONDS $result "$host")
done
echo "$summary"
exit $status
