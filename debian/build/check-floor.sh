#!/bin/bash
# check-floor.sh PROGRAMS [GLIBC LIBRARIES]: fails unless the programs in a folder can run on RHEL 9 and Amazon Linux 2023.
# With the folders of glibc 2.34 and of other old libraries, it also starts each program on those, through EMULATOR if that is set.
set -euo pipefail
folder=$1 glibc=${2:-} libraries=${3:-}
# The newest symbol versions there: of glibc, libstdc++ 11 and its libgcc.
declare -A floor=([GLIBC]=2.34 [GLIBCXX]=3.4.29 [CXXABI]=1.3.13 [GCC]=11.0)
failed=0
fail() { echo "$program $*" >&2; failed=1; }

for program in "$folder"/serai{,-supervisor,-cni,-device-nvidia,-proxy}; do
  symbols=$(readelf --dyn-syms --wide "$program")
  for needed in $(readelf --version-info "$program" | grep -oP 'Name: \K\S+' | sort -u); do
    limit=${floor[${needed%%_*}]:-}
    if [ -n "$limit" ] && ! printf '%s\n' "${needed#*_}" "$limit" | sort -VC; then
      fail "needs $needed, and the floor is $limit: $(grep -oP "\S+(?=@$needed\b)" <<<"$symbols" | xargs)"
    fi
  done
  # An arm64 kernel has pages of 4, 16 or 64 KiB.
  page=4096
  [[ $(readelf --file-header "$program") != *AArch64* ]] || page=65536
  for alignment in $(readelf --segments --wide "$program" | awk '$1 == "LOAD" { print $NF }'); do
    ((alignment >= page)) || fail "has a segment that is not aligned for pages of $page bytes"
  done
  dynamic=$(readelf --dynamic "$program")
  for library in libjemalloc libswift; do
    [[ $dynamic != *$library* ]] || fail "needs $library, which must be linked statically"
  done
  if [ "$program" = "$folder/serai" ]; then
    # Otherwise libraries would free with one allocator what the other gave out, and the heap would not be measured.
    for name in malloc calloc realloc free posix_memalign mallctl; do
      grep -qE "DEFAULT +[0-9]+ $name\$" <<<"$symbols" || fail "does not export jemalloc's $name"
    done
    taken=$(MALLOC_CONF=stats_print:true ${EMULATOR:+"$EMULATOR"} "$program" version 2>&1 | sed -n 's/^Page size: //p') || true
    ((${taken:-0} >= page)) || fail "has no jemalloc for pages of $page bytes"
  fi

  [ -n "$glibc" ] || continue
  loader=()
  [[ $dynamic != *NEEDED* ]] || loader=("$glibc"/ld-linux-* --inhibit-cache --library-path "$glibc:$libraries")
  output=$(LD_BIND_NOW=1 timeout 60 ${EMULATOR:+"$EMULATOR"} "${loader[@]}" "$program" -help 2>&1 </dev/null) || true
  [[ $output =~ [Uu]sage:|takes\ no\ arguments ]] || fail "does not start on glibc 2.34: $output"
done

[ $failed = 0 ] || exit 1
echo "The programs need nothing newer than glibc 2.34${glibc:+, and start on it}."
[ -n "$glibc" ] || echo "They were not started on it: that needs micromamba."
