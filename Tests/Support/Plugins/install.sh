#!/bin/sh
# install.sh FOLDER: puts the test plugins into FOLDER/plugins, as `script` and `widget`.
set -eu
sources=$(dirname "$0")
mkdir -p "$1/plugins" "$1/lib"
cp "$sources"/*.py "$1/lib"
protoc -I "$sources" --python_out="$1/lib" plugin.proto
for pair in script:driver widget:device; do
  printf '#!/bin/sh\nexec /usr/bin/python3 %s %s\n' "$1/lib/${pair#*:}.py" "$1" >"$1/plugins/${pair%:*}"
  chmod 755 "$1/plugins/${pair%:*}"
done
