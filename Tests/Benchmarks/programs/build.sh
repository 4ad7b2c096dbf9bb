#!/bin/sh
# build.sh FOLDER: compiles the programs of `make bench NAME=floors` with CC.
set -eu
here=$(dirname "$0")
mkdir -p "$1"

# These run as tasks. Without a C library, their own start adds next to nothing to what is measured.
for program in stamp pause flood hello; do
  $CC -O2 -static -nostdlib -ffreestanding -fno-stack-protector -o "$1/$program" "$here/$program.c"
done

for program in floor launch place commits replicate; do
  $CC -O2 -Wall -o "$1/$program" "$here/$program.c" -lm
done
