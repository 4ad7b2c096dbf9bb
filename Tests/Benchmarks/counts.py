#!/usr/bin/env python3
"""Counts what an agent and all its descendants do for a task that runs `true`, until it is purged. Fails above the limits.

Needs root, busybox, umoci, skopeo and the kernel's tracepoints. Other work only adds to a count, so the least of several tasks is taken.
"""

import ctypes
import fcntl
import os
import platform
import struct
import subprocess
import sys
from pathlib import Path

from agents import Agent, argument_parser, busybox_job, enter_namespaces, running_agent
from containers import container_job, running_registry

# The threads that answer requests and pass work on: their calls depend on this script's polling and on the host's load.
WAITING_THREADS: list[str] = ["*qos*", "MHD-*", "http-*", "rpc-*", "server-core"]
EVENTS: dict[str, tuple[str, str]] = {
    "system calls": ("raw_syscalls/sys_enter", " && ".join(f'!(comm ~ "{name}")' for name in WAITING_THREADS)),
    "processes": ("task/task_newtask", "!(clone_flags & 0x10000)"),
    "mounts": ("syscalls/sys_enter_move_mount", "flags != 0"),
}
# A bridge task's /etc is assembled around its resolv.conf, with a bind for each of the host's directories there.
BINDS: int = sum(entry.is_dir(follow_symlinks=False) for entry in os.scandir("/etc"))
CALLS_PER_BIND: int = 14
# About an eighth above what is reached with cgroup v1, which needs more than v2. On a slow host each bridge task also starts
# a DNS standby, which takes one process and 600 calls.
LIMITS: dict[str, dict[str, int]] = {
    "host": {"system calls": 1500, "processes": 4, "mounts": 49},
    "bridge": {"system calls": 3300 + CALLS_PER_BIND * BINDS, "processes": 7, "mounts": 46 + BINDS},
    "container": {"system calls": 3900, "processes": 10, "mounts": 45},
}
# The first ones make the bridge.
WARM_UP: int = 3
ROUNDS: int = 3

# perf_event_open(2).
PERF_EVENT_OPEN: int = {"x86_64": 298, "aarch64": 241}[platform.machine()]
TRACEPOINT: int = 2
INHERITED_FROM_EXEC: int = 1 | 2 | 1 << 12
SET_FILTER: int = 0x40082406


def open_counter(event: str, condition: str) -> int:
    """Counts an event in the programs that this script starts from now on."""
    number: int = int(Path("/run/tracing/events", event, "id").read_text())
    attributes: bytes = struct.pack("IIQQQQQ16x", TRACEPOINT, 64, number, 0, 0, 0, INHERITED_FROM_EXEC)
    counter: int = ctypes.CDLL(None, use_errno=True).syscall(PERF_EVENT_OPEN, attributes, 0, -1, -1, ctypes.c_ulong(0))
    if counter < 0:
        raise OSError(ctypes.get_errno(), f"perf_event_open refuses {event}")
    fcntl.ioctl(counter, SET_FILTER, condition.encode() + b"\0")
    return counter


def read(counters: dict[str, int]) -> dict[str, int]:
    """The counts so far."""
    return {what: int.from_bytes(os.read(counter, 8), sys.byteorder) for what, counter in counters.items()}


def count_task(agent: Agent, counters: dict[str, int], name: str, kind: str) -> dict[str, int]:
    """The counts of one task."""
    is_container: bool = kind == "container"
    job = container_job(name, {"command": "true", "ports": ["http"]}) if is_container else busybox_job(name, ["true"])
    job["TaskGroups"][0]["Networks"] = [{"Mode": "host" if is_container else kind, "DynamicPorts": [{"Label": "http"}]}]
    before: dict[str, int] = read(counters)

    agent.register(job)
    agent.wait_for_allocations(name, "Complete", 1)
    directory: Path = agent.folder / "data/alloc" / agent.call("GET", f"/v1/job/{name}/allocations")[0]["ID"]
    agent.call("DELETE", f"/v1/job/{name}?purge=true")
    agent.require("its directory is gone", lambda: not directory.exists())

    return {what: count - before[what] for what, count in read(counters).items()}


def stays_within_limits(program: Path) -> bool:
    """Prints each count beside its limit."""
    counters: dict[str, int] = {what: open_counter(*event) for what, event in EVENTS.items()}

    is_within: bool = True
    with running_agent(program) as agent:
        # Without a token, the agent would look up this script in /proc for each request of its polling.
        agent.headers["X-Nomad-Token"] = agent.call("PUT", "/v1/acl/token", {"Type": "management"})["SecretID"]
        for kind, limits in LIMITS.items():
            tasks = [count_task(agent, counters, f"{kind}-{number}", kind) for number in range(WARM_UP + ROUNDS)]
            for what, limit in limits.items():
                least: int = min(task[what] for task in tasks[WARM_UP:])
                print(f"{kind}: {least} {what}, of at most {limit}")
                is_within &= 0 < least <= limit
    return is_within


def main() -> int:
    """The registry starts before the counters, so that it is not counted."""
    parser = argument_parser(__doc__)
    parser.add_argument("--peers", type=lambda path: Path(path).resolve(), required=True, help="unpacked docker-registry")
    arguments = parser.parse_args()

    enter_namespaces()
    os.mkdir("/run/tracing")
    subprocess.run(["mount", "-t", "tracefs", "tracefs", "/run/tracing"], check=True)

    with running_registry(arguments.peers):
        return 0 if stays_within_limits(arguments.programs / "serai") else 1


if __name__ == "__main__":
    sys.exit(main())
