#!/usr/bin/env python3
"""Measures the start and the stop of a bridge task, with and without a program that keeps writing to the same disk.

Needs root, busybox and, for Nomad, the reference CNI plugins.
"""

import contextlib
import multiprocessing
import os
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from agents import Agent, argument_parser, enter_namespaces, print_table, timed
from bridge import bridge_agent, first_answer

FILE_MEGABYTES: int = 1024


def write_forever(path: Path) -> None:
    """Keeps a large file dirty, at up to 500 MB a second, and never syncs it."""
    block: bytes = os.urandom(1 << 20)
    with path.open("wb", buffering=0) as file:
        while True:
            file.seek(0)
            for _ in range(FILE_MEGABYTES):
                file.write(block)
                # Paces the writer, which is to load the disk and not take a core.
                time.sleep(0.002)


@contextlib.contextmanager
def writing(path: Path) -> Iterator[None]:
    """Runs the writer, from the moment at which its file is full."""
    path.touch()
    writer = multiprocessing.Process(target=write_forever, args=[path])
    writer.start()
    try:
        while path.stat().st_size < FILE_MEGABYTES << 20:
            if not writer.is_alive():
                raise OSError(f"{path} could not be written")
            time.sleep(0.1)
        yield
    finally:
        writer.kill()
        writer.join()
        path.unlink()


def stop(agent: Agent, job: str) -> None:
    """Stops a job and waits until the servers know that its task has ended."""
    agent.call("DELETE", f"/v1/job/{job}")
    path: str = f"/v1/job/{job}/allocations"
    agent.require(f"{job} has stopped", lambda: agent.call("GET", path)[0]["ClientStatus"] == "complete", interval=0.002)


def cycles(agent: Agent, numbers: range, label: str) -> dict[str, float]:
    """Starts and stops one job for each number."""
    starts: list[float] = []
    stops: list[float] = []
    for number in numbers:
        # The pauses wait for nothing. They let unsynced data build up before each measurement.
        time.sleep(0.3)
        starts.append(first_answer(agent, number))
        time.sleep(0.3)
        stops.append(timed(lambda: stop(agent, f"web-{number}")))
    return {f"{what}, {label}, ms p50": statistics.median(times) * 1000 for what, times in (("start", starts), ("stop", stops))}


def measure(program: Path, plugins: Path, rounds: int) -> dict[str, float]:
    """The figures of one agent."""
    with bridge_agent(program, plugins) as agent:
        quiet: dict[str, float] = cycles(agent, range(rounds), "quiet disk")
        with writing(agent.folder / "neighbour"):
            return quiet | cycles(agent, range(rounds, 2 * rounds), "beside the writer")


def main() -> None:
    """Measures Serai, then Nomad if it is given."""
    parser = argument_parser(__doc__)
    parser.add_argument("--plugins", type=lambda path: Path(path).resolve(), default=Path("/usr/lib/cni"))
    parser.add_argument("--rounds", type=int, default=9)
    arguments = parser.parse_args()
    enter_namespaces()
    serai = measure(arguments.programs / "serai", arguments.plugins, arguments.rounds)
    print_table(serai, measure(arguments.nomad, arguments.plugins, arguments.rounds) if arguments.nomad else {})


if __name__ == "__main__":
    main()
