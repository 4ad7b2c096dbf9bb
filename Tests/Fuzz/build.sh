#!/bin/bash
# build.sh SOURCE: builds a libFuzzer target as .build/fuzz-<name>/fuzz, with every module that its source imports, at first or
# at second hand. The modules are found by their import lines, so nothing has to be listed here when one gets a new import.
# All targets share them in .build/fuzz-modules.
# build.sh --check FOLDER SOURCE...: only compiles the targets, against the modules of the debug build in FOLDER.
# Lists of files and flags are split into words on purpose; no name in them has a space.
# shellcheck disable=SC2013,SC2046,SC2086
set -eu
cd "$(dirname "$0")/../.."

swift="swiftc -swift-version 6 -wmo -parse-as-library
  -enable-upcoming-feature ExistentialAny -enable-upcoming-feature InternalImportsByDefault
  -enable-upcoming-feature MemberImportVisibility $(pkg-config --cflags-only-I libnl-3.0)"
for shim in CShims/*; do
  if [ -d "$shim/include" ]; then swift="$swift -I $shim/include"; elif [ -d "$shim" ]; then swift="$swift -I $shim"; fi
done

if [ "$1" = --check ]; then
  debug=$2
  shift 2
  # SwiftPM names the package after the checkout's folder, and writes the module maps that shims lack.
  swift="$swift -package-name $(basename "$PWD" | tr -c '[:alnum:]\n' _ | tr '[:upper:]' '[:lower:]')"
  for shim in CShims/*; do
    map=$debug/$(basename "$shim").build/module.modulemap
    if [ -f "$map" ]; then swift="$swift -Xcc -fmodule-map-file=$map"; fi
  done
  status=0
  for source; do
    $swift -I $debug/Modules -module-cache-path .build/fuzz-check -module-name "$(basename "$source" .swift)" \
      -emit-sil "$source" -o /dev/null || status=1
  done
  exit $status
fi

source=$1
out=.build/fuzz-$(basename "$(dirname "$source")" | tr '[:upper:]' '[:lower:]')
modules=.build/fuzz-modules
objects=""
libraries=""
built=" "
clang=$(dirname "$(readlink -f "$(command -v swiftc)")")/clang
mkdir -p "$out/corpus" $modules
# -enable-testing lets a target reach what only the module itself sees: parsers are seldom public.
swift="$swift -package-name serai -O -sanitize=fuzzer -enable-testing -I $modules"

imports() { # what the given Swift files import
  cat "$@" | sed -nE 's/^(@testable |@_exported public |public |internal |package |private )?import (struct |enum |func )?([A-Za-z0-9]+).*/\3/p' | sort -u
}

build_c() { # a shim: C sources, or only a header for a library of the system
  for file in "CShims/$1"/*.c; do
    [ -f "$file" ] || continue
    "$clang" -O2 -I"CShims/$1"/include -c "$file" -o "$out/$(basename "$file").o"
    objects="$objects $out/$(basename "$file").o"
  done
  if [ -f "CShims/$1/module.modulemap" ]; then
    for library in $(sed -nE 's/.*link "([^"]+)".*/\1/p' "CShims/$1/module.modulemap"); do
      libraries="$libraries -l$library"
    done
  fi
}

folder() { # of a Swift module, in a group or in a wing of Node
  if [ "$1" = CNIPlugins ]; then echo cni-plugins/Plugins; return; fi
  for folder in Sources/Node/*/"$1" Sources/*/"$1"; do if [ -d "$folder" ]; then echo "$folder"; return; fi; done
}

build_module() { # a module after those that it imports, unless it is newer than they and its sources are
  case $built in *" $1 "*) return ;; esac
  built="$built$1 "
  if [ -d "CShims/$1" ]; then
    build_c "$1"
  elif [ -d "$(folder "$1")" ]; then
    local files inputs import object=$modules/$1.o
    files=$(find "$(folder "$1")" -name '*.swift')
    inputs="Tests/Fuzz/build.sh $(folder "$1")"
    for import in $(imports $files); do
      build_module "$import"
      for input in "$modules/$import.o" "CShims/$import"; do if [ -e "$input" ]; then inputs="$inputs $input"; fi; done
    done
    if [ ! -f "$object" ] || [ -n "$(find $inputs -newer "$object")" ]; then
      rm -f "$object"
      $swift -module-name "$1" -emit-module -emit-module-path "$modules/$1.swiftmodule" -c $files -o "$object"
    fi
    objects="$objects $object"
  fi
}

for module in $(imports "$source"); do build_module "$module"; done
$swift -module-name "$(basename "$source" .swift)" "$source" $objects $libraries -o "$out/fuzz"
