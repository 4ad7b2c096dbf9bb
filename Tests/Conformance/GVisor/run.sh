#!/bin/bash
# run.sh BUNDLE LOG: runs the container tests under gVisor. Exactly those of differences.txt must fail.
set -euo pipefail
bundle=$1 log=$2
suites=(ContainerJobTests ContainerMountTests)
differences=$(grep -v '^#' "$(dirname "$0")/differences.txt")

rm -f "$log"
SERAI_GVISOR=1 Tests/Support/run-tests.py "$bundle" --log "$log" --processes 2 --split IntegrationTests \
  --only "$(IFS='|' && echo "${suites[*]}")" >/dev/null || true
[ "$(grep -c ' Test run with ' "$log")" = ${#suites[@]} ] || { echo "a suite did not run to its end: see $log"; exit 1; }

diff <(cut -d' ' -f1 <<<"$differences" | sort) <(sed -n 's/.* Test \([A-Za-z0-9]*\)(.* failed after .*/\1/p' "$log" | sort) ||
  { echo "'<' is listed but did not fail, and '>' failed but is not listed: see $log"; exit 1; }
echo "$(grep -cE ' Test [A-Za-z0-9]+\(.* passed after ' "$log") tests pass under gVisor, and $(wc -l <<<"$differences") differ as documented"
