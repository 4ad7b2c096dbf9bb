#!/bin/bash
# fetch-tool.sh debian|python|conda FOLDER PACKAGE...: puts packages into a folder, and installs nothing on the host.
set -euo pipefail
origin=$1
folder=$(realpath --canonicalize-missing --no-symlinks "$2")
shift 2

# make would take a partly filled folder for a finished one.
trap 'rm -rf "$folder" "$folder.new"' EXIT
rm -rf "$folder" "$folder.new"

case $origin in
  debian)
    mkdir -p "$folder.new"
    cd "$folder.new"
    apt-get download -q "$@" || { apt-get update -q && apt-get download -q "$@"; }
    for package in *.deb; do
      dpkg --extract "$package" .
      rm "$package"
    done
    mv "$folder.new" "$folder"
    ;;
  python)
    # The host's pip fills it: installing a pip of its own would take longer than most packages.
    python3 -m venv --without-pip "$folder"
    python3 -m pip --python "$folder/bin/python" install --quiet --disable-pip-version-check "$@"
    ;;
  conda)
    command -v micromamba >/dev/null || { echo "micromamba is missing: install it, so that it can fetch $* from conda-forge" >&2; exit 1; }
    micromamba create --quiet --yes --prefix "$folder" --channel conda-forge "$@"
    ;;
  *)
    echo "the origin must be debian, python or conda, not $origin" >&2
    exit 2
    ;;
esac
trap - EXIT
