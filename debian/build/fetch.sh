#!/bin/bash
# Unpacks Debian packages of any release and architecture into a folder. It installs nothing and leaves apt's lists alone.
#   fetch.sh FOLDER SUITE ARCHITECTURE PACKAGE...               with all that they depend on
#   fetch.sh FOLDER SUITE ARCHITECTURE --only PATTERN PACKAGE   the files of one package that match
set -euo pipefail
sources=$(dirname "$(realpath "$0")")/sources.sh
mkdir -p "$1"
folder=$(realpath "$1") suite=$2 architecture=$3
shift 3
work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial archives/partial

"$sources" "$suite" >sources.list
# What is taken from Debian 12 ends up in the programs.
if [ "$suite" = bookworm ]; then
  "$sources" "$suite-security" >>sources.list
fi
apt() {
  apt-get -qq -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::lists="$work/lists" \
    -o Dir::State::status=/dev/null -o Dir::Cache="$work" -o APT::Architecture="$architecture" \
    -o APT::Architectures="$architecture" -o APT::Sandbox::User=root -o Debug::NoLocking=true "$@"
}
apt update --error-on=any

if [ "$1" = --only ]; then
  apt download "$3"
  dpkg-deb --fsys-tarfile ./*.deb | tar -x -C "$folder" --wildcards "$2"
  exit
fi
apt install --download-only --no-install-recommends "$@"
for package in archives/*.deb; do
  dpkg-deb --extract "$package" "$folder"
  # shellcheck disable=SC2016 # dpkg-deb expands it.
  dpkg-deb --show --showformat='${Package} ${source:Package} (= ${source:Version})\n' "$package"
done >"$folder/packages.txt"
# An absolute link would lead to the host's file.
find "$folder" -type l -lname '/*' | while read -r link; do ln -sfnr "$folder$(readlink "$link")" "$link"; done
