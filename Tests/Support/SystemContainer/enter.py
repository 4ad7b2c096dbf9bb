"""enter.py CGROUP COMMAND…: runs a command as the first process of an unprivileged system container.

As under LXC, it is root of 65,536 ids, has a loopback network, and owns one cgroup and the working directory.
"""

import ctypes
import os
import subprocess
import sys
from pathlib import Path

FIRST_ID = 700000
CLONE_NEWUSER = 0x10000000
BOOT = 'mount -t tmpfs -o mode=755 run /run && ip link set lo up && exec "$@"'


def give_away(path: Path) -> None:
    subprocess.run(["chown", "-R", f"{FIRST_ID}:{FIRST_ID}", path], check=True)


def delegate(cgroup: str) -> None:
    for line in Path("/proc/mounts").read_text().splitlines():
        _, top, kind, options, *_ = line.split()
        if kind not in ("cgroup", "cgroup2"):
            continue

        group = Path(top, cgroup)
        group.mkdir(exist_ok=True)
        if "cpuset" in options.split(","):
            for name in ("cpuset.cpus", "cpuset.mems"):
                (group / name).write_text(Path(top, name).read_text())
        if kind == "cgroup2":
            # There a process can move only within what is delegated.
            (group / "init").mkdir(exist_ok=True)
            (group / "init/cgroup.procs").write_text("0")
        give_away(group)


def become_container_root() -> None:
    """Only a process outside the new user namespace can give it a range of ids."""
    script = f"read _; for map in uid_map gid_map; do echo 0 {FIRST_ID} 65536 > /proc/{os.getpid()}/$map; done"
    mapper = subprocess.Popen(["sh", "-ec", script], stdin=subprocess.PIPE)
    if ctypes.CDLL(None).unshare(CLONE_NEWUSER) != 0:
        sys.exit("cannot create a user namespace")
    mapper.communicate(b"\n")

    os.setgroups([])
    os.setgid(0)
    os.setuid(0)


delegate(sys.argv[1])
give_away(Path.cwd())
become_container_root()
os.execvp("unshare", ["unshare", "-mnpuif", "--kill-child", "--mount-proc", "sh", "-c", BOOT, "sh", *sys.argv[2:]])
