#!/bin/sh
# build.sh SOURCE: builds a libFuzzer target as .build/fuzz-<name>/fuzz, with every module that its source imports, at first or
# at second hand. The modules are found by their import lines, so nothing has to be listed here when one gets a new import.
# Lists of files and flags are split into words on purpose; no name in them has a space.
# shellcheck disable=SC2013,SC2046,SC2086
set -eu
cd "$(dirname "$0")/../.."
source=$1
name=$(basename "$(dirname "$source")" | tr '[:upper:]' '[:lower:]')
out=.build/fuzz-$name
objects=""
libraries=""
built=" "
clang=$(dirname "$(readlink -f "$(command -v swiftc)")")/clang
mkdir -p "$out/corpus"

# -enable-testing lets a target reach what only the module itself sees: parsers are seldom public.
swift="swiftc -swift-version 6 -package-name serai -O -wmo -sanitize=fuzzer -parse-as-library -enable-testing -I $out
  -enable-upcoming-feature ExistentialAny -enable-upcoming-feature InternalImportsByDefault
  -enable-upcoming-feature MemberImportVisibility $(pkg-config --cflags-only-I libnl-3.0)"
for shim in CShims/*; do
  if [ -d "$shim/include" ]; then swift="$swift -I $shim/include"; elif [ -d "$shim" ]; then swift="$swift -I $shim"; fi
done

imports() { # what the given Swift files import
  cat "$@" | sed -nE 's/^(@testable |public |internal |package |private )?import (struct |enum |func )?([A-Za-z0-9]+).*/\3/p' | sort -u
}

build_c() { # a shim: C sources, or only a header for a library of the system
  for file in CShims/"$1"/*.c; do
    [ -f "$file" ] || continue
    "$clang" -O2 -ICShims/"$1"/include -c "$file" -o "$out/$(basename "$file").o"
    objects="$objects $out/$(basename "$file").o"
  done
  if [ -f "CShims/$1/module.modulemap" ]; then
    for library in $(sed -nE 's/.*link "([^"]+)".*/\1/p' "CShims/$1/module.modulemap"); do
      libraries="$libraries -l$library"
    done
  fi
}

folder() { if [ "$1" = CNIPlugins ]; then echo cni-plugins/Plugins; else echo Sources/*/"$1"; fi; }

build_module() { # a module after those that it imports
  case $built in *" $1 "*) return ;; esac
  built="$built$1 "
  if [ -d "CShims/$1" ]; then
    build_c "$1"
  elif [ -d "$(folder "$1")" ]; then
    for import in $(imports $(find "$(folder "$1")" -name '*.swift')); do build_module "$import"; done
    $swift -module-name "$1" -emit-module -emit-module-path "$out/$1.swiftmodule" \
      -c $(find "$(folder "$1")" -name '*.swift') -o "$out/$1.o"
    objects="$objects $out/$1.o"
  fi
}

for module in $(imports "$source"); do build_module "$module"; done
$swift -module-name "$(basename "$source" .swift)" "$source" $objects $libraries -o "$out/fuzz"
