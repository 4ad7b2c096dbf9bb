"""The images that hold the probe, and a registry for them."""

import hashlib
import http.server
import io
import json
import platform
import re
import struct
import subprocess
import tarfile
import threading
from pathlib import Path
from typing import Any

from containers import REGISTRY

# What the probe reads of /proc and /sys. It is told by the image's environment, because the node needs the lists too.
KERNEL_PATHS: list[str] = [
    *(f"/proc/{name}" for name in "bus cgroups cmdline config.gz cpuinfo devices diskstats driver filesystems fs interrupts".split()),
    *(f"/proc/{name}" for name in "kallsyms keys loadavg meminfo modules net/dev net/tcp partitions pressure schedstat".split()),
    *(f"/proc/{name}" for name in "self/cgroup self/io self/smaps stat swaps sysvipc uptime version vmstat zoneinfo".split()),
    *(f"/sys/{name}" for name in "block class/dmi class/net dev/block devices/system/cpu/online devices/system/node firmware".split()),
    *(f"/sys/{name}" for name in "fs/cgroup fs/ext4 kernel/mm/transparent_hugepage/enabled kernel/uevent_seqnum module".split()),
]
KERNEL_SETTINGS: list[str] = [
    *(f"kernel/{name}" for name in "cap_last_cap domainname msgmax osrelease pid_max sem shmmax threads-max".split()),
    *(f"net/ipv4/{name}" for name in "ip_local_port_range ip_unprivileged_port_start ping_group_range tcp_keepalive_time".split()),
    *("net/core/somaxconn", "net/ipv6/conf/all/disable_ipv6", "net/ipv6/conf/lo/disable_ipv6"),
    *("fs/file-max", "fs/inotify/max_user_watches", "fs/mqueue/msg_max", "vm/max_map_count", "vm/overcommit_memory"),
]
VARIABLES: list[str] = [f"KERNEL_PATHS={' '.join(KERNEL_PATHS)}", f"KERNEL_SETTINGS={' '.join(KERNEL_SETTINGS)}"]

# The number of the last system call in Debian 12's headers. Newer headers must not add answers.
LAST_CALL: int = 450
# Files as (name, mode, owner, content). A name that ends in "/" is a directory, and a mode of 0 makes a link.
Entry = tuple[str, int, int, bytes]
SYSTEM: list[Entry] = [
    *((name, 0o755, 0, b"") for name in ("etc/", "var/", "run/", "mnt/", "owned/")),
    ("tmp/", 0o1777, 0, b""),
    ("var/run", 0, 0, b"/run"),
    ("etc/passwd", 0o644, 0, b"root:x:0:0::/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\n"),
    ("etc/group", 0o644, 0, b"root:x:0:\napp:x:1000:\nstaff:x:50:app\nwheel:x:10:root\n"),
    ("etc/hosts", 0o600, 0, b"10.99.0.9 of-the-image\n"),
    ("run/app/", 0o2775, 1000, b""),
    ("data/", 0o1770, 1000, b""),
    ("data/seed", 0o640, 1000, b"seed"),
    ("mnt/b/", 0o750, 1000, b""),
    ("mnt/b/seed", 0o644, 1000, b"seed"),
    ("owned/small", 0o600, 999, b"small"),
    ("owned/large", 0o600, 297536, b"large"),
    ("owned/program", 0o755, 0, b""),
]
COMMAND: dict[str, Any] = {"Cmd": ["task"], "Entrypoint": ["/bin/probe"], "Env": VARIABLES}
CONFIGURATIONS: dict[str, dict[str, Any]] = {
    "root": COMMAND | {"Volumes": {"/data": {}}},
    "service": {
        "Entrypoint": ["probe"],
        "Cmd": ["serve"],
        "User": "app",
        "WorkingDir": "/site",
        "StopSignal": "SIGQUIT",
        "Env": [*VARIABLES, "PATH=/opt/bin:/bin", "FROM_IMAGE=1", "LANG=en_US.utf8"],
        "ExposedPorts": {"8080/tcp": {}},
        "Volumes": {"/data": {}, "/mnt/a": {}},
    },
    "scratch": COMMAND,
    "pause": {"Entrypoint": ["/bin/probe", "pause"]},
}


def system_calls() -> list[str]:
    """The names of this processor's system calls."""
    macros = subprocess.run(["cc", "-dM", "-E", "-include", "sys/syscall.h", "-"], input="", capture_output=True, text=True, check=True)
    return sorted(name for name, number in re.findall(r"#define __NR_(\w+) (\d+)$", macros.stdout, re.M) if int(number) <= LAST_CALL)


def layer(entries: list[Entry]) -> bytes:
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for name, mode, owner, content in entries:
            member = tarfile.TarInfo(name)
            member.mode, member.uid, member.gid = mode, owner, owner
            if name.endswith("/"):
                member.type = tarfile.DIRTYPE
            elif not mode:
                member.type, member.linkname = tarfile.SYMTYPE, content.decode()
            else:
                member.size = len(content)
            if name == "bin/capable":
                # cap_net_bind_service=ep
                member.pax_headers = {"SCHILY.xattr.security.capability": struct.pack("<5I", 0x2000001, 1 << 10, 0, 0, 0).decode()}
            archive.addfile(member, io.BytesIO(content))
    return result.getvalue()


def build(folder: Path) -> None:
    """Compiles the probe, and writes the images' blobs and manifests into `folder`, named by digest and by tag."""
    (folder / "calls.h").write_text("".join(f'{{"{name}", SYS_{name}, 0, 0, 0}},\n' for name in system_calls() if name != "socket"))
    subprocess.run(["cc", "-static", "-s", "-I", folder, "-o", folder / "probe", Path(__file__).with_name("probe.c")], check=True)
    probe = (folder / "probe").read_bytes()

    def blob(kind: str, content: bytes) -> dict[str, Any]:
        digest = "sha256:" + hashlib.sha256(content).hexdigest()
        (folder / digest).write_bytes(content)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest, "size": len(content)}

    programs = [(f"bin/{name}", mode, 0, probe) for name, mode in (("probe", 0o755), ("setuid", 0o4755), ("capable", 0o755))]
    layers = [blob("layer.v1.tar", layer(entries)) for entries in ([("bin/", 0o755, 0, b""), *programs], SYSTEM)]
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    for tag, settings in CONFIGURATIONS.items():
        own = layers[:1] if tag in ("scratch", "pause") else layers
        root = {"type": "layers", "diff_ids": [each["digest"] for each in own]}
        config = json.dumps({"architecture": architecture, "os": "linux", "config": settings, "rootfs": root})
        manifest = json.dumps({"schemaVersion": 2, "config": blob("config.v1+json", config.encode()), "layers": own})
        blob("manifest.v1+json", manifest.encode())
        (folder / tag).write_text(manifest)


def serve(folder: Path) -> None:
    """Answers pulls at REGISTRY from what `build` wrote, until the process ends."""

    class Registry(http.server.SimpleHTTPRequestHandler):
        def translate_path(self, path: str) -> str:
            return str(folder / (path.rpartition("/")[2] or "calls.h"))

        def guess_type(self, path: object) -> str:
            return "application/vnd.oci.image.manifest.v1+json"

        def log_message(self, format: str, *arguments: object) -> None:
            pass

    host, _, port = REGISTRY.partition(":")
    threading.Thread(target=http.server.ThreadingHTTPServer((host, int(port)), Registry).serve_forever, daemon=True).start()
