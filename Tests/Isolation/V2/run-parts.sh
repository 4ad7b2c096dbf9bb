#!/bin/bash
# run-parts.sh FOLDER BUNDLE FILTER PART...: run.sh for each part, which is a pattern for names of suites.
# The part `rest` is all that FILTER matches and no other part names.
set -eu
folder=$1
bundle=$2
everything=$3
shift 3
named=$(printf '%s\n' "$@" | grep -vx rest | paste -sd'|')

failed=""
for part; do
  filter="(Supervisor|Integration)Tests[.]($part)/"
  skip=""
  if [ "$part" = rest ]; then
    filter=$everything
    skip="(Supervisor|Integration)Tests[.]($named)/"
  fi

  echo "part: $part"
  FILTER=$filter SKIP=$skip "$(dirname "$0")/run.sh" "$folder" "$bundle" || failed="$failed $part"
done
[ -z "$failed" ] || { echo "failed:$failed"; exit 1; }
