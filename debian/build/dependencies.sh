#!/bin/bash
# dependencies.sh deb|rpm PROGRAMS: the libraries that the programs in a folder need, as that kind of package names them.
set -euo pipefail
kind=$1 programs=("$2"/serai "$2"/serai-*)
table=$(dirname "$0")/libraries.txt
glibc=$(readelf --version-info "${programs[@]}" | grep -oP 'Name: GLIBC_\K[0-9.]+' | sort -V | tail -1)
# Without the parts of glibc, and the toolchain's libraries that a debug build needs: they belong to no package.
linked=$(readelf --dynamic "${programs[@]}" | grep -oP 'NEEDED.*\[\K[^]]+' |
  grep -vE '^(lib[cm]\.|ld-linux|libswift|libFoundation|libdispatch|libBlocks)' | sort -u)
for library in $linked; do
  grep -qF "$library " "$table" || { echo "the programs need $library: add it to $table" >&2; exit 1; }
done

if [ "$kind" = deb ]; then needs="libc6 (>= $glibc)"; else needs="libc.so.6(GLIBC_$glibc)(64bit)"; fi
while IFS=';' read -r names use package; do
  read -ra names <<<"$names"
  [ "$use" = " loaded " ] || grep -qxF "${names[0]}" <<<"$linked" || continue
  if [ "$kind" = deb ]; then
    needs+=",$package"
  elif [ ${#names[@]} = 1 ]; then
    needs+=", ${names[0]}()(64bit)"
  else
    needs+=", (${names[0]}()(64bit) or ${names[1]}()(64bit))"
  fi
done < <(grep -v '^#' "$table")
echo "$needs"
