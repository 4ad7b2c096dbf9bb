#!/bin/bash
# run-simulations.sh SIMULATOR 'ARGUMENTS'...: runs the simulator once for each string of arguments, one run on each core.
# Every run goes to its end and prints its output in one piece. Fails if any run does.
set -eu
simulator=$1
shift

# shellcheck disable=SC2016 # The inner shell expands them.
printf '%s\0' "$@" | xargs --null --max-args=1 --max-procs="$(nproc)" sh -c '
  result=passed
  output=$("$0" $1 2>&1) || result=FAILED
  printf "== %s: %s\n%s\n" "$1" $result "$output"
  [ $result = passed ]' "$simulator"
