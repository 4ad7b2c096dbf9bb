#!/bin/bash
# matching-targets.sh REGEX: prints the test targets that may have a test whose name, Target.Suite/function(), matches.
set -eu
cd "$(dirname "$0")/.."

grep -rE --include='*.swift' '(struct|extension|func) ' Unit Integration Conformance/OracleTests Isolation/SupervisorTests \
  Simulation/SimulatorTests |
  awk '{
    match($0, /[A-Za-z0-9]+Tests\//)
    target = /^Integration/ ? "IntegrationTests" : substr($0, RSTART, RLENGTH - 1)

    if (match($0, /(struct|extension) [A-Za-z0-9_]+/)) {
      split(substr($0, RSTART, RLENGTH), words, " ")
      print target "." words[2]
      # An indented type is a helper within the suite.
      if (!/\.swift: /) suite = words[2]
    } else if (match($0, /func [A-Za-z0-9_]+/)) {
      print target "." suite "/" substr($0, RSTART + 5, RLENGTH - 5) "()"
    }
  }' | grep -E -e "$1" | cut -d. -f1 | sort -u
