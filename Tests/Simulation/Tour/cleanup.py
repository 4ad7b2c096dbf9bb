"""Ends the processes that the tour started, and removes their cgroups."""

import contextlib
import os
import select
import signal
import subprocess
from pathlib import Path

from agents import wait_until

CGROUPS: Path = Path("/sys/fs/cgroup")


def children_of(wrapper: subprocess.Popen[bytes]) -> list[int]:
    return [int(pid) for pid in Path(f"/proc/{wrapper.pid}/task/{wrapper.pid}/children").read_text().split()]


def kill_with_child(wrapper: subprocess.Popen[bytes]) -> None:
    """Kills `unshare` or `nsenter` and the program that it runs. The PID namespace of `unshare` is empty afterwards."""
    if wrapper.poll() is not None:
        return

    children: list[int] = []
    for pid in children_of(wrapper):
        with contextlib.suppress(ProcessLookupError):
            children.append(os.pidfd_open(pid))

    wrapper.kill()
    wrapper.wait()
    for child in children:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(child, signal.SIGKILL)
        select.select([child], [], [])
        os.close(child)


def remove_cgroups(pattern: str) -> None:
    """Removes the cgroups that match a glob pattern, in every hierarchy."""

    def remove() -> bool:
        for top in (*CGROUPS.glob(pattern), *CGROUPS.glob(f"*/{pattern}")):
            for path, _, _ in os.walk(top, topdown=False):
                os.rmdir(path)
        return True

    if not wait_until(remove, 30):
        raise TimeoutError(f"the cgroups {pattern} under {CGROUPS} are still in use")
