#!/bin/bash
# label.sh ROOT FOLDER PLACE: gives FOLDER's files the SELinux labels that ROOT's policy has for them below PLACE.
# It uses ROOT's tools, and the host needs no SELinux.
set -euo pipefail
mkdir -p "$1$3"
# shellcheck disable=SC2016 # The inner shell expands them.
unshare --mount sh -ec 'mount --bind "$2" "$1$3"
  mount -t proc -o ro proc "$1/proc"
  chroot "$1" /sbin/setfiles -F -m -e /proc /etc/selinux/default/contexts/files/file_contexts "$3"' - "$@"
