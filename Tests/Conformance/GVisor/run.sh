#!/bin/bash
# run.sh BUNDLE LOG: runs the container tests under gVisor. Exactly those of differences.txt must fail, for a documented reason.
set -euo pipefail
bundle=$1 log=$2
suites=(ContainerJobTests ContainerMountTests)
differences=$(grep -v '^#' "$(dirname "$0")/differences.txt")

manual=$(sed -n '/^## gVisor/,/^## /p' docs/reference/containers.md)
while read -r name _ words; do
  [[ $manual == *"$words"* ]] || { echo "$name: the manual's section on gVisor does not say: $words"; exit 1; }
done <<<"$differences"

rm -f "$log"
SERAI_GVISOR=1 Tests/Support/run-tests.py "$bundle" --log "$log" --processes 2 --split IntegrationTests \
  --only "$(IFS='|' && echo "${suites[*]}")" >/dev/null || true
[ "$(grep -c ' Test run with ' "$log")" = ${#suites[@]} ] || { echo "a suite did not run to its end: see $log"; exit 1; }

diff <(cut -d' ' -f1 <<<"$differences" | sort) <(sed -n 's/.* Test \([A-Za-z0-9]*\)(.* failed after .*/\1/p' "$log" | sort) ||
  { echo "'<' is listed but did not fail, and '>' failed but is not listed: see $log"; exit 1; }
echo "$(grep -cE ' Test [A-Za-z0-9]+\(.* passed after ' "$log") tests pass under gVisor, and $(wc -l <<<"$differences") differ as documented"
