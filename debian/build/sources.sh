#!/bin/sh
# sources.sh SUITE: a line for apt's sources.list, with a suite of Debian on the host's mirror.
set -eu
case $1 in *-security) match=-e ;; *) match=-ve ;; esac
# shellcheck disable=SC2016 # apt expands it.
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep "$match" security | head -1)
[ -n "$mirror" ] || { echo "apt's sources name no mirror for $1: add one" >&2; exit 1; }
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main"
