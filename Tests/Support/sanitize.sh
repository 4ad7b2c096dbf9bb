#!/bin/bash
# sanitize.sh thread|address OBJECTS PLAIN OUT COMMAND...: runs the command on programs with a sanitizer, and fails on any report.
#
# OBJECTS is a debug build whose Swift objects are linked again, with the C code compiled for the sanitizer and without
# jemalloc, because a sanitizer brings its own allocator. The other programs come from the debug build PLAIN.
set -eu
sanitizer=$1 objects=$2 plain=$3 out=$(realpath -m "$4")
shift 4

rm -rf "$out"
mkdir -p "$out/objects"
# Some agents run without root.
mkdir -m 1777 "$out/reports"
find "$plain/" -maxdepth 1 -type f -name 'serai-*' -exec cp -t "$out" {} +

hooks=$out/objects/hooks.o
clang -fPIC -DREPORTS="\"$out/reports/report\"" -c "$(dirname "$0")/sanitizer_hooks.c" -o "$hooks"

compile() {
  local flag=-fsanitize=$sanitizer
  # Its helper processes share the thread-local memory of a running thread, where a sanitizer has its state.
  [ "${1##*/}" != serai_namespace.c ] || flag=-fno-sanitize=all
  # ThreadSanitizer takes every clone(2) for a fork, so that function is called by its other name.
  clang -g -O1 -fPIC "$flag" -Dclone=__clone -I"${1%/*}/include" -c "$1" -o "$2"
}

relink() {
  local object source linked=("$hooks")
  while read -r object; do
    case $object in
      */CJemalloc.build/*) continue ;;
      *.c.o)
        # The source is the object's first dependency.
        source=$(grep -m1 -oE '[^ ]+\.c\b' "${object%.o}.d")
        object=$out/objects/${object##*/}
        [ -e "$object" ] || compile "$source" "$object"
        ;;
    esac
    linked+=("$object")
  done <"$objects/$1.product/Objects.LinkFileList"

  printf '%s\n' "${linked[@]}" >"$out/objects/list"
  swiftc -sanitize="$sanitizer" -Xlinker --gc-sections -Xlinker --wrap=serai_setrlimit -Xlinker --wrap=__tsan_external_write \
    -Xlinker --defsym -Xlinker "main=${1//-/_}_main" "@$out/objects/list" -o "$out/$1"
}

relink serai
# These have one thread. The supervisor and the proxy are left out: they run inside tasks, whose limits have no room for a sanitizer.
if [ "$sanitizer" = address ]; then for program in serai-cni serai-device-nvidia; do relink $program; done; fi

export SERAI_PROGRAMS=$out
status=0
"$@" || status=$?

if [ -n "$(find "$out/reports" -type f -size +0)" ]; then
  grep -rh SUMMARY: "$out/reports" | swift demangle --simplified | sort | uniq -c
  echo "the sanitizer's reports are in $out/reports"
  exit 1
fi
exit $status
