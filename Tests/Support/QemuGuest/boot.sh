#!/bin/bash
# boot.sh ROOT KERNEL FILES CGROUPS LOG: boots root.sh's ROOT on kernel.sh's KERNEL, without a network, and runs FILES/guest.sh
# as /test/guest.sh at each boot. Succeeds if that prints "GUEST PASSED". FILES/root is copied over the guest's root.
# ROOT stays as it is, and the console goes to LOG too.
# ACCEL, GUEST_CPU, GUEST_MEMORY (MiB), GUEST_SECONDS, GUEST_ARGUMENTS (the kernel's) and QEMU_OPTIONS change the machine.
# GUEST_SECURITY=selinux or apparmor has that module enforce, and log its denials. GUEST_AUDIT=1 keeps the kernel's audit
# log without such a module.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
root=$1 kernel=$2 files=$3 cgroups=$4 log=$5
work=$(mktemp -d "$(dirname "$log")/boot.XXXXXX")
trap 'rm -rf "$work"' EXIT

case $cgroups in
  v2) arguments="systemd.unified_cgroup_hierarchy=1" ;;
  hybrid) arguments="systemd.unified_cgroup_hierarchy=0" ;;
  v1) arguments="systemd.unified_cgroup_hierarchy=0 systemd.legacy_systemd_cgroup_controller=1" ;;
  *) echo "$cgroups is no cgroup layout: v2, hybrid or v1" >&2; exit 2 ;;
esac
# The plainest processors are the cheapest to emulate, and show that no program needs a newer one.
if [ -d "$root/usr/lib/aarch64-linux-gnu" ]; then
  machine=(qemu-system-aarch64 -machine virt -cpu "${GUEST_CPU:-cortex-a72}" -accel tcg) console=ttyAMA0
else
  machine=(qemu-system-x86_64 -cpu "${GUEST_CPU:-qemu64}" -accel "${ACCEL:-tcg}") console=ttyS0
fi
arguments+=" console=$console quiet panic=0 mitigations=off nokaslr cryptomgr.notests init_on_alloc=0 no_timer_check"
arguments+=" systemd.mask=getty.target systemd.default_timeout_start_sec=600 ${GUEST_ARGUMENTS:-}"

security=${GUEST_SECURITY:-}
[ -z "$security" ] || arguments+=" security=$security enforcing=1"
[ -n "$security${GUEST_AUDIT:-}" ] || arguments+=" audit=0"
label() { [ "$security" != selinux ] || "$here/label.sh" "$root" "$@"; }

modules=$kernel/modules${security:+-$security}.img
if [ ! -e "$modules" ]; then
  label "$kernel/lib/modules" /usr/lib/modules
  mke2fs -q -t ext4 -O ^has_journal -d "$kernel/lib/modules" "$work/modules" 1G >/dev/null
  mv "$work/modules" "$modules"
fi
"$here/initrd.sh" "$kernel" "$here/switch-root.sh" virtio_pci virtio_blk virtio_rng crc32c_generic ext4 >"$work/initrd"
install -D -m 644 -t "$files/root/etc/systemd/system" "$here/guest.service"
label "$files" /usr/src
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$files" "$work/files" 2G >/dev/null

read -ra options <<<"${QEMU_OPTIONS:-}"
disk=format=raw,if=virtio,cache=unsafe
TMPDIR=$work timeout --foreground "${GUEST_SECONDS:-7200}" "${machine[@]}" -smp 1 -m "${GUEST_MEMORY:-2048}" \
  -display none -nodefaults -serial stdio -nic none -device virtio-rng-pci \
  -drive "file=$root.img,$disk,snapshot=on" -drive "file=$modules,$disk,readonly=on" -drive "file=$work/files,$disk" \
  -kernel "$kernel/vmlinuz" -initrd "$work/initrd" -append "$arguments" -pidfile "$work/pid" "${options[@]}" |
  tee --output-error=warn-nopipe "$log" >(grep -qa 'end Kernel panic' && kill "$(cat "$work/pid")")
grep -q '^GUEST PASSED' "$log"
