#!/usr/bin/env python3
"""Makes a guest's disk from this host's files: installed Debian packages, and further files with their shared libraries.

Every file keeps its path, so programs and tests run in the guest as they were built. Copying takes seconds, where installing
the packages again would take minutes.
"""

import argparse
import os
import re
import subprocess
import tempfile
from glob import glob
from pathlib import Path

# The packages' scripts or the host's administrator have made these, so dpkg does not list them.
GENERATED: list[str] = [
    "/bin", "/sbin", "/lib", "/lib64", "/var/run", "/etc/passwd", "/etc/group", "/etc/nsswitch.conf", "/etc/ld.so.cache",
    "/etc/alternatives/*", "/etc/ssl/certs/ca-certificates.crt", "/etc/java-*/*.cfg", "/usr/lib/python3.*/**/*.pyc",
    "/usr/lib/jvm/*/lib/server/classes.jsa", "/usr/lib/ssl/*.cnf",
]
UNNEEDED: tuple[str, ...] = ("/usr/share/doc/", "/usr/share/man/", "/usr/share/locale/", "/usr/share/info/")
DISK_SIZE: str = "24G"


def output(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def names(field: str) -> list[str]:
    """Returns the package names in a field of dpkg, or in `a/b` of the makefiles."""
    return re.findall(r"(?:^|[,|/]) *([a-z0-9][a-z0-9+.-]+)", field)


def with_dependencies(wanted: list[str]) -> set[str]:
    """Returns the wanted and the essential packages, and all that they need. Of alternatives, the first installed one counts."""
    fields = "${db:Status-Status}\t${Package}\t${Essential}\t${Provides}\t${Pre-Depends},${Depends}\n"
    needs: dict[str, list[str]] = {}
    providers: dict[str, str] = {}
    pending = list(wanted)
    for line in output("dpkg-query", "--show", "--showformat", fields).splitlines():
        status, package, essential, provides, depends = line.split("\t")
        if status == "installed":
            needs[package] = [need for need in depends.split(",") if need]
            providers |= dict.fromkeys(names(provides), package)
            pending += [package] if essential == "yes" else []
    providers |= {package: package for package in needs}

    found: set[str] = set()
    while pending:
        need = pending.pop()
        package = next((providers[name] for name in names(need) if name in providers), None)
        if package is None:
            raise SystemExit(f"the guest needs the package {need}: install it")
        if package not in found:
            found.add(package)
            pending += needs[package]
    return found


def system_files(packages: list[str]) -> list[str]:
    listed = output("dpkg-query", "--listfiles", *with_dependencies(packages)).splitlines()
    files = [path for path in listed if path.startswith("/") and not path.startswith(UNNEEDED)]
    files += [path for pattern in GENERATED for path in glob(pattern, recursive=True)]
    return files + output("find", "/usr/bin", "/usr/sbin", "-lname", "/etc/alternatives/*").splitlines()


def own_files(path: Path) -> list[str]:
    """Returns a file with its libraries or a folder with its contents, and the links that lead there."""
    real = path.resolve(strict=True)
    files = [*map(str, path.absolute().parents), str(path.absolute()), *output("find", str(real)).splitlines()]

    # ldd fails for anything but a dynamically linked program.
    libraries = re.findall(r"=> (/\S+)", subprocess.run(["ldd", real], capture_output=True, text=True).stdout)
    return files + libraries + [os.path.realpath(library) for library in libraries]


def copy(files: list[str], root: Path) -> None:
    # dpkg lists some files below /lib or /bin, which are links.
    folders = {folder: os.path.realpath(folder) for folder in set(map(os.path.dirname, files))}
    paths = {os.path.join(folders[os.path.dirname(path)], os.path.basename(path)) for path in files if os.path.lexists(path)}

    pipeline = 'tar -C / --create --no-recursion --null --files-from - | tar -C "$0" --extract'
    listing = "\0".join("." + path for path in sorted(paths))
    subprocess.run(["bash", "-o", "pipefail", "-c", pipeline, root], input=listing, text=True, check=True, umask=0o022)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("disk", type=Path)
    parser.add_argument("--packages", nargs="*", default=[])
    parser.add_argument("--files", nargs="*", type=Path, default=[])
    options = parser.parse_args()

    with tempfile.TemporaryDirectory(dir=options.disk.parent) as folder:
        root = Path(folder)
        copy(system_files(options.packages) + [file for path in options.files for file in own_files(path)], root)

        # Without these, systemd would set up a new machine at each boot, and enable every service.
        (root / "etc/machine-id").write_text(os.urandom(16).hex() + "\n")
        for name in ("etc", "var"):
            (root / name / ".updated").touch()
        (root / "etc/shadow").touch(mode=0o600)
        output("mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0,lazy_journal_init=1", "-d", folder, str(options.disk), DISK_SIZE)


if __name__ == "__main__":
    main()
