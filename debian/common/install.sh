#!/bin/sh
# Installs Serai. The packages, `make install` and the tarball all use this script.
#   install.sh [DIRECTORY_OF_THE_PROGRAMS]      default: the script's own directory
#   install.sh --uninstall                      keeps the configuration and the data
# Variables: PREFIX, DESTDIR, CONFDIR, DATADIR, UNITDIR, ZSHDIR; EMULATOR starts a program of another architecture.
set -eu
umask 022
here=$(dirname "$0")
PREFIX=${PREFIX:-/usr/local}
PREFIX=${PREFIX%/}
case $PREFIX in
  "" | /usr | /usr/local) base="" ;;
  /*) base=$PREFIX ;;
  *) echo "PREFIX must be an absolute path, not $PREFIX" >&2; exit 1 ;;
esac
CONFDIR=${CONFDIR:-$base/etc/serai.d}
DATADIR=${DATADIR:-$base/var/lib/serai}
UNITDIR=${UNITDIR:-$PREFIX/lib/systemd/system}
case $PREFIX$CONFDIR$DATADIR in
  *[!A-Za-z0-9/._+-]*) echo "PREFIX, CONFDIR and DATADIR may have only letters, digits and /._+-" >&2; exit 1 ;;
esac

root=${DESTDIR:-}
programs="serai serai-supervisor serai-cni serai-device-nvidia serai-proxy"
plugins="bridge firewall host-local loopback portmap"
# SELinux gives programs in libexec the type bin_t, which systemd starts unconfined. In lib they would be lib_t.
libexec=$root$PREFIX/libexec/serai
lib=$root$PREFIX/lib/serai
link=$root$PREFIX/bin/serai
unit=$root$UNITDIR/serai.service
manual=$root$PREFIX/share/man/man1/serai.1
bash_completion=$root$PREFIX/share/bash-completion/completions/serai
# Debian's zsh does not look in /usr/share/zsh/site-functions.
[ "$PREFIX" != /usr ] || [ ! -e /etc/debian_version ] || ZSHDIR=${ZSHDIR:-/usr/share/zsh/vendor-completions}
zsh_completion=$root${ZSHDIR:-$PREFIX/share/zsh/site-functions}/_serai

if [ "${1:-}" = --uninstall ]; then
  rm -f "$link" "$unit" "$manual" "$bash_completion" "$zsh_completion"
  rm -rf "$lib" "$libexec"
  echo "Removed Serai from $root$PREFIX. $CONFDIR and $DATADIR are kept."
  exit
fi

from=${1:-$here}
for program in $programs; do
  [ -x "$from/$program" ] || { echo "$from/$program is missing: run 'make release'" >&2; exit 1; }
done
serai() { ${EMULATOR:+"$EMULATOR"} "$from/serai" "$@"; }
# A program that cannot start here must not replace one that can.
serai version >/dev/null

# Writes standard input to a file, with this installation's paths filled in.
write() {
  mkdir -p "$(dirname "$1")"
  sed "s|@BINDIR@|$PREFIX/bin|; s|@CONFDIR@|$CONFDIR|; s|@DATADIR@|$DATADIR|" >"$1"
}

mkdir -p "$libexec" "$lib/cni" "$(dirname "$link")"
for program in $programs; do
  # Renamed into place: a running agent may start any of them at any time.
  install -m 755 "$from/$program" "$libexec/.$program.new"
  mv -f "$libexec/.$program.new" "$libexec/$program"
  # Users' units may name these paths, and the CNI plugins' links do.
  ln -sfn "../../libexec/serai/$program" "$lib/$program"
done
ln -sfn ../libexec/serai/serai "$link"
for plugin in $plugins; do ln -sfn ../serai-cni "$lib/cni/$plugin"; done
# A new file inherits its directory's type, whatever the policy says about its path.
if [ -z "$root" ] && [ -e /sys/fs/selinux/enforce ]; then
  chcon -R -t bin_t "$libexec" || echo "Could not label $libexec as bin_t: systemd may refuse to start Serai." >&2
fi

write "$unit" <"$here/serai.service"
# Any file in the directory is part of the configuration, so nothing is added to one that has some.
[ -n "$(ls -A "$root$CONFDIR" 2>/dev/null)" ] || write "$root$CONFDIR/serai.hcl" <"$here/serai.hcl"
serai completion bash | write "$bash_completion"
serai completion zsh | write "$zsh_completion"
{
  sed '/^@COMMANDS@$/,$d' "$here/serai.1"
  serai -help | sed -n 's/-/\\-/g; s/^    \([^ ]*\)  *\(.*\)/.TP\n.B \1\n\2./p'
  sed '1,/^@COMMANDS@$/d' "$here/serai.1"
} | write "$manual"
echo "Installed Serai in $root$PREFIX. Its unit is $UNITDIR/serai.service, and its configuration is in $CONFDIR."
