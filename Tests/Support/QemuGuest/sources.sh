#!/bin/sh
# sources.sh SUITE: a line for apt's sources.list, with a release of Debian on the host's mirror.
set -eu
# shellcheck disable=SC2016 # apt expands it.
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -v security | head -1)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main"
