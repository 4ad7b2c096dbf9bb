#!/bin/bash
# run.sh KERNEL LOG COMMAND...: runs COMMAND as root in a guest with systemd and cgroup v2 alone, and succeeds if it does.
# The guest's disk has copies of this host's GUEST_PACKAGES and GUEST_FILES at their usual paths, and is thrown away.
# KERNEL is a folder of kernel.sh. boot.sh names further variables.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
kernel=$1 log=$2
shift 2
mkdir -p "$(dirname "$log")"
work=$(mktemp -d "$(dirname "$log")/run.XXXXXX")
trap 'rm -rf "$work"' EXIT

read -ra packages <<<"systemd dbus kmod iproute2 procps ${GUEST_PACKAGES:-}"
read -ra files <<<"${GUEST_FILES:-}"
"$here/host-root.py" "$work/root.img" --packages "${packages[@]}" --files "${files[@]}"

install -D /dev/stdin "$work/files/guest.sh" <<END
#!/bin/bash
set -eo pipefail
export LANG=C.UTF-8
mkdir -p ${PWD@Q}
cd ${PWD@Q}
${*@Q} </dev/null 2>&1 | cat
echo GUEST PASSED
END

# Emulation is about 25 times slower than the host. With a clock that counts instructions the guest cannot tell, however busy
# the host is, so no time limit has to change. That clock needs a machine with one processor.
[ "${ACCEL:-}" = kvm ] || export ACCEL=tcg QEMU_OPTIONS="-icount shift=0 -rtc clock=vm"
# At fixed addresses, the emulator translates a program once instead of at every start.
export GUEST_ARGUMENTS="cgroup_no_v1=all norandmaps ${GUEST_ARGUMENTS:-}" GUEST_CPU=Westmere,+rdrand GUEST_MEMORY=${GUEST_MEMORY:-3072}
"$here/boot.sh" "$work/root" "$kernel" "$work/files" v2 "$log" </dev/null
