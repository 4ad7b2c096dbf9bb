# shellcheck shell=sh
# The second root's PID 1: runs the tests and says how they ended.
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8
hostname v2
# The kernel loads what a bridge network needs when that is first used.
mkdir -p /lib/modules && mount --bind "${modules:?}" /lib/modules
# Layers of overlays cannot lie on an overlay, and a tmpfs of this kernel cannot map ids: a disk of its own, in memory.
truncate -s 1200m /mnt/disk && mkfs.ext4 -q -F /mnt/disk && mount -o loop /mnt/disk /var/tmp && chmod 1777 /var/tmp ||
  echo "no disk for the tests: mkfs.ext4 of e2fsprogs is needed"
ip link set lo up
# An RDMA adapter in software, on a link that leads nowhere.
ip link add roce up type dummy && rdma link add rxe0 type rxe netdev roce
export SERAI_SOFT_ROCE=1
# This kernel has them, which those of CI lack.
export SERAI_PROJECT_QUOTAS=1
# Its root is an overlay on another machine's files.
export SERAI_BORROWED_ROOT=1
# Process numbers far from those that a task's own pid namespace uses, as on a machine that has been up for a while.
echo 20000 > /proc/sys/kernel/ns_last_pid
echo "cgroup controllers: $(cat /sys/fs/cgroup/cgroup.controllers)"
export SERAI_TIMEOUT_FACTOR=5
"${bundle:?}" --testing-library swift-testing --no-parallel ${filter:+--filter "$filter"} ${skip:+--skip "$skip"} < /dev/null
status=$?
echo
echo "SERAI-V2-STATUS $status"
sync
echo o > /proc/sysrq-trigger
# Until the power is off. Nothing can be read any more, no program either, and an end of this one would be a kernel's panic.
while :; do :; done
