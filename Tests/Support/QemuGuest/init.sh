#!/bin/busybox sh
# shellcheck shell=dash
# The test guest: serves what it sees of its machine over HTTP, and writes to its disk when the power button is pressed.
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
mount -t proc proc /proc
for module in /modules/*; do insmod "$module"; done
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
ip route add default via 10.0.2.2
mkdir /www
echo "disk=$(head -c 5 /dev/vda) processors=$(nproc) boot=$(cat /proc/sys/kernel/random/boot_id)" >/www/index.html
exec 3</dev/input/"$(grep -A5 "Power Button" /proc/bus/input/devices | grep -om1 "event[0-9]*")"
httpd -p 80 -h /www
echo "guest is ready"
head -c 1 <&3 >/dev/null
echo "power button pressed"
# Behind the first sector, which QEMU guards in a raw image whose format it has probed.
printf halted | dd of=/dev/vda bs=512 seek=1 conv=fsync 2>/dev/null
poweroff -f
