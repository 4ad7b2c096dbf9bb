#!/bin/bash
# install-packages.sh PACKAGE...: names the packages of Debian that are missing, then installs them.
# `a/b` installs a, unless either is installed. apt upgrades a package only if a missing one needs its newer version.
set -euo pipefail

if ! command -v dpkg-query >/dev/null; then
  echo "This host has no dpkg. Install its equivalents of these Debian packages yourself: $*"
  exit
fi

# dpkg also knows packages that were removed.
# shellcheck disable=SC2016 # dpkg-query expands it.
installed=" $(dpkg-query --show --showformat='${Package} ${db:Status-Status}\n' |
  awk '$2 != "not-installed" && $2 != "config-files" { printf "%s ", $1 }')"

missing=()
for choices; do
  for package in ${choices//\// }; do
    [[ "$installed ${missing[*]} " != *" $package "* ]] || continue 2
  done
  missing+=("${choices%%/*}")
done
[ ${#missing[@]} -gt 0 ] || exit 0

if [ "$(id -u)" != 0 ]; then
  echo "Packages are missing. Install them, then run this again:" >&2
  echo "  sudo apt-get install --no-install-recommends ${missing[*]}" >&2
  exit 1
fi

echo "Installing ${#missing[@]} missing packages: ${missing[*]}"

# `make -j` may run several of these, and apt does not wait for its lock. A service that apt starts must not inherit this one.
apt_get() { DEBIAN_FRONTEND=noninteractive flock --close "$0" apt-get "$@"; }
apt_get update -q
apt_get install -yq --no-install-recommends --no-upgrade "${missing[@]}"
