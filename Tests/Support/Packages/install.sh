#!/bin/sh
# install.sh library|python|jdk VERSION: builds a package and has dpkg install it into ./root, below /opt.
# The parts of a package work only with those of the same version.
set -eu
name=$1
version=$2
tree=$PWD/$name-$version
mkdir -p "$tree/DEBIAN" "$tree/opt/bin" "$tree/opt/lib"

library() {
  echo "int version_$version(void) { return $version; }" |
    cc -xc - -shared -fPIC -o lib/libdemo.so
  cc -xc - -o bin/demo -Llib -ldemo -Wl,-rpath,/opt/lib <<END
#include <stdio.h>
#include <unistd.h>
int version_$version(void);
int main(int count, char **arguments) {
  dprintf(1, "library %d\n", version_$version());
  if (count > 1) pause();
}
END
}

python() {
  cp /usr/bin/python3 bin/python3
  mkdir lib/demo
  echo "from . import part$version" >lib/demo/__init__.py
  echo "print('python $version', flush=True)" >"lib/demo/part$version.py"
}

# The directory has the version in its name, as in RPM packages.
jdk() {
  home=$(dirname "$(dirname "$(readlink -f /usr/bin/java)")")
  mkdir "jdk-$version"
  tar -C "$home" --exclude jmods --exclude src.zip --exclude ct.sym --exclude '*.jsa' -c . | tar -C "jdk-$version" -x
  ln -s "jdk-$version" jdk
}

(
  cd "$tree/opt"
  case $name in
    library) library ;;
    python) python ;;
    jdk) jdk ;;
  esac
)

cat >"$tree/DEBIAN/control" <<END
Package: demo-$name
Version: $version
Architecture: all
Maintainer: Tests <tests@example.com>
Description: for tests of upgrades
END
dpkg-deb -Znone --build "$tree" "$tree.deb"

mkdir -p root/var/lib/dpkg
dpkg --root="$PWD/root" --log=/dev/null --force-unsafe-io --install "$tree.deb"
rm -r "$tree" "$tree.deb"
