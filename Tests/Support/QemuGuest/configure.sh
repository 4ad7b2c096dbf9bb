#!/bin/bash
# configure.sh ROOT: does for a root of unpacked packages what the guests need of the packages' scripts.
set -euo pipefail
cd "$1"

# dpkg's database, so that it checks the dependencies of a package that the guest installs.
mkdir -p var/lib/dpkg/{info,updates}
echo 1 >var/lib/dpkg/info/format
for archive in var/cache/apt/archives/*.deb; do
  dpkg-deb --field "$archive" | sed '1a Status: install ok installed'
  echo
done >var/lib/dpkg/status
dpkg-query --admindir=var/lib/dpkg --show --showformat='${binary:Package}\n' |
  while read -r name; do echo /. >"var/lib/dpkg/info/$name.list"; done

cp usr/share/base-passwd/passwd.master etc/passwd
cp usr/share/base-passwd/group.master etc/group
cp usr/share/libc-bin/nsswitch.conf etc/
mkdir -p etc/ssl/certs
cat usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
: >etc/machine-id
ln -sfn ../run var/run

ln -s mawk usr/bin/awk
for name in {iptables,ip6tables}{,-save,-restore}; do ln -s xtables-nft-multi "usr/sbin/$name"; done
for java in usr/lib/jvm/java-??-*/bin/java; do [ ! -e "$java" ] || ln -s "/$java" usr/bin/; done
python3 -m compileall -q usr/lib/python3.*
