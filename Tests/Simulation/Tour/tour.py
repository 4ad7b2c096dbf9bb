#!/usr/bin/env python3
"""Plays generated scenarios on three real servers and three real clients, and checks the promises. Needs root.

Each round takes the next seed and a new cluster, in namespaces that no traffic leaves. A seed fixes the steps, but not their
outcome. With --nomad the agents are Nomad's, and broken promises are reported without failing the tour.
"""

import argparse
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE: Path = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.append(str(HERE.parents[1] / "Benchmarks"))

from agents import argument_parser  # noqa: E402
from cleanup import kill_with_child, remove_cgroups  # noqa: E402
from player import BROKEN_PROMISE  # noqa: E402

NODES: int = 3
# Operations begin only in the first part of a round. In the rest, faults end and the cluster settles.
ROUND_SECONDS: int = 120
OPERATION_SECONDS: int = 45
# Nomad lacks these features, except clockStep: Go reads the clock without libc, and so without libfaketime.
NOT_ON_NOMAD: list[str] = ["gang", "dependency", "maxRunning", "timeLimit", "quota", "shutdown", "clockStep",
                           "overlap", "resize", "rebalance", "jobRestart", "requiredDisk", "leaderGroup", "checkpoint", "sweep",
                           "volumeMove", "backup"]
# The nodes have no GPUs and no registry, and only the simulator has the other features.
NOT_PLAYED: list[str] = ["device", "container", "scarceMemory", "scarceDisk", "memoryResize", "spread", "pool", "namespace",
                         "secondBadNode", "untidyStart"]
STOP_SIGNALS: set[signal.Signals] = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP}


def prepare_round(options: argparse.Namespace, seed: int, folder: Path) -> None:
    """Builds the tasks' program and generates the scenario."""
    # A static program ignores the libfaketime that it inherits from its agent.
    subprocess.run(["cc", "-static", "-o", folder / "task", HERE / "task.c"], check=True)

    seconds = max(1, OPERATION_SECONDS * min(options.seconds, ROUND_SECONDS) // ROUND_SECONDS)
    command = [options.programs / "serai-sim", "scenario", "--seed", seed, "--seconds", seconds]
    command += ["--nodes", NODES, "--program", folder / "task", "--agents", "nomad" if options.nomad else "serai"]
    command += ["--without", ",".join(NOT_PLAYED + (NOT_ON_NOMAD if options.nomad else []))]
    generated = subprocess.check_output(list(map(str, command)))

    (folder / "results").mkdir()
    (folder / "results" / "scenario.json").write_bytes(generated)
    print(f"seed {seed}: {' '.join(json.loads(generated)['Scenario']['Features'])}", flush=True)


def run_player(options: argparse.Namespace, folder: Path) -> int:
    """Returns the exit status of player.py. Its processes, mounts and links end with its namespaces."""
    command: list[str | Path] = ["setpriv", "--pdeathsig", "KILL"]
    command += [sys.executable, "-B", HERE / "player.py", options.programs, folder]
    if options.nomad:
        command += ["--nomad", options.nomad]

    player = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        return player.wait()
    finally:
        signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        kill_with_child(player)
        remove_cgroups(f"{folder.name}-*")
        if options.nomad:
            remove_nomad_cgroups(folder / "history.jsonl")
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)


def remove_nomad_cgroups(history: Path) -> None:
    """Nomad ignores `cgroup_parent`, so the cgroups of its tasks are found by the IDs of their allocations."""
    if history.exists():
        for allocation in set(re.findall(r'"([0-9a-f-]{36})"', history.read_text())):
            remove_cgroups(f"nomad*/**/{allocation}.*")


def play_round(options: argparse.Namespace, seed: int) -> bool:
    """Returns whether the round has passed."""
    with tempfile.TemporaryDirectory(prefix="serai-tour-", dir="/var/tmp") as name:
        folder = Path(name)
        folder.chmod(0o755)
        prepare_round(options, seed, folder)
        status = run_player(options, folder)

        if status != 0 or options.keep:
            prefix = f"tour-{'nomad' if options.nomad else 'serai'}-{seed}-"
            kept = tempfile.mkdtemp(prefix=prefix, dir=options.keep or folder.parent)
            shutil.copytree(folder / "results", kept, dirs_exist_ok=True)
            print(f"  history.jsonl, the scenario and the agents' logs are kept in {kept}", flush=True)
    return status == 0 or (status == BROKEN_PROMISE and bool(options.nomad))


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--seconds", type=int, default=ROUND_SECONDS, help="about how long to play (default: one round)")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first round (default: 1)")
    parser.add_argument("--keep", type=Path, help="folder for the results of all rounds (default: failed ones, in /var/tmp)")
    options = parser.parse_args()

    if os.geteuid() != 0:
        parser.error("the tour creates namespaces: run it as root")
    if options.seconds < 1 or options.seed < 0:
        parser.error("--seconds must be 1 or more, and --seed 0 or more")
    for program in (options.programs / "serai-sim", options.nomad or options.programs / "serai"):
        if not program.is_file():
            parser.error(f"there is no program at {program}")
    if options.keep:
        options.keep.mkdir(parents=True, exist_ok=True)
    for number in STOP_SIGNALS:
        signal.signal(number, lambda received, _frame: sys.exit(128 + received))

    last_start = time.monotonic() + options.seconds - ROUND_SECONDS
    failed: list[str] = []
    for seed in itertools.count(options.seed):
        if not play_round(options, seed):
            failed.append(str(seed))
        if time.monotonic() > last_start:
            break

    print(f"the tour failed; play a round again with --seed {' or '.join(failed)}" if failed else "the tour passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
