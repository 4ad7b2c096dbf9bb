#!/bin/busybox sh
# shellcheck shell=dash
# PID 1 of boot.sh's guests, until their three disks are mounted: the root, the kernel's modules and the test's files.
set -e
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
# Some modules are for processors of another kind.
for module in /modules/*; do insmod "$module" 2>/dev/null || true; done
mkdir -p /root
mount -t ext4 -o noatime /dev/vda /root
mkdir -p /root/usr/lib/modules /root/test /root/etc/systemd/system/multi-user.target.wants
mount -t ext4 -o ro /dev/vdb /root/usr/lib/modules
mount -t ext4 /dev/vdc /root/test
added=$(cd /root/test/root && find . | cut -c2- | while read -r path; do [ -e "/root$path" ] || echo "$path"; done)
cp -R /root/test/root/. /root/
ln -sf ../guest.service /root/etc/systemd/system/multi-user.target.wants/
echo guest >/root/etc/hostname
echo "127.0.0.1 localhost guest" >/root/etc/hosts
: >/root/etc/resolv.conf
# root.sh has labelled all but the files that were added here.
if [ -d /root/etc/selinux/default ]; then
  mount -t proc proc /root/proc
  # shellcheck disable=SC2086 # One word for each.
  chroot /root /sbin/setfiles -F -m /etc/selinux/default/contexts/files/file_contexts $added /etc/systemd /etc/hostname /etc/hosts
fi
mount --move /dev /root/dev
exec switch_root /root /lib/systemd/systemd
