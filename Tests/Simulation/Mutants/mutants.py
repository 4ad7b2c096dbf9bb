#!/usr/bin/env python3
"""Puts past faults of the scheduler back, plants mistakes in Raft, and shows that the simulator finds each.

The sources have no trace of the mutants. `copy` writes all of them into a copy of the package, each behind a test of the variable
SERAI_MUTANT, so one build of serai-sim has them all.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path
from typing import Any

HERE: Path = Path(__file__).resolve().parent
PACKAGE: Path = HERE.parents[2]
REGRESSIONS: Path = HERE.parent / "Regressions"
MUTANTS: dict[str, dict[str, Any]] = tomllib.loads((HERE / "mutants.toml").read_text())
WITH_SCENARIO: list[str] = [name for name, mutant in MUTANTS.items() if "workload" not in mutant]

# A change of the scheduler shifts the timing of every scenario, and a change of the generator the meaning of every seed.
MOST_TIMINGS: int = 100
MOST_SEEDS: int = 20_000
SEEDS_AT_ONCE: int = 20

SWITCH: str = """import Glibc

let activeMutant: String = getenv("SERAI_MUTANT").map { String(cString: $0) } ?? ""
"""


def mutated_sources() -> dict[Path, str]:
    """Returns the text of each file that has a mutant, by its path in the package."""
    sources = {}

    for name, mutant in MUTANTS.items():
        path = Path("Sources/Core") / mutant["file"]
        module = Path(*path.parts[:3])
        sources[module / "ActiveMutant.swift"] = SWITCH

        for change in filter(None, (mutant, mutant.get("also"))):
            text = sources.get(path) or (PACKAGE / path).read_text()

            # The formatter may break the expression anywhere.
            found = re.findall(r"\s+".join(map(re.escape, change["right"].split())), text)
            if len(found) != 1:
                sys.exit(f"{path} has the expression of the mutant {name} {len(found)} times: adapt it in {HERE}/mutants.toml")
            sources[path] = text.replace(found[0], f'(activeMutant == "{name}" ? ({change["wrong"]}) : ({found[0]}))')
    return sources


def check(_options: argparse.Namespace) -> None:
    mutated_sources()
    for name in WITH_SCENARIO:
        if not (REGRESSIONS / f"{name}.jsonl").is_file():
            sys.exit(f"the mutant {name} has no scenario in {REGRESSIONS}: `mutants.py hunt` finds one")


def copy(options: argparse.Namespace) -> None:
    folder = options.folder / "mutants"
    for name in ("Sources", "CShims", "Tests", "cni-plugins"):
        shutil.rmtree(folder / name, ignore_errors=True)
        shutil.copytree(PACKAGE / name, folder / name, symlinks=True)
    shutil.copy2(PACKAGE / "Package.swift", folder)

    for path, text in mutated_sources().items():
        (folder / path).write_text(text)


def simulate(simulator: Path, mutant: str, *arguments: str, workload: str = "combined") -> subprocess.CompletedProcess[str]:
    environment = os.environ | {"SERAI_MUTANT": mutant, "SWIFT_BACKTRACE": "enable=no"}
    return subprocess.run([simulator, f"--{workload}", *arguments], env=environment, capture_output=True, text=True, check=False)


def catches(simulator: Path, mutant: str, *scenario: str) -> bool:
    """Returns whether a scenario breaks the mutant's rule with the mutant, and passes without."""
    mutated = simulate(simulator, mutant, "--verbose", *scenario)
    is_broken = mutated.returncode == 1 and f"({MUTANTS[mutant]['rule']})" in mutated.stdout
    return is_broken and simulate(simulator, "", *scenario).returncode == 0


def catching_timing(simulator: Path, mutant: str, text: str) -> str | None:
    """Returns a stored scenario's text with a seed that catches the mutant: its own, if that does."""
    others = (re.sub(r'"Seed":\d+', f'"Seed":{seed}', text) for seed in range(1, MOST_TIMINGS))

    with tempfile.NamedTemporaryFile() as file:
        for candidate in (text, *others):
            Path(file.name).write_text(candidate)
            if catches(simulator, mutant, file.name):
                return candidate
    return None


def catching_seed(simulator: Path, mutant: str) -> str | None:
    """Returns a seed whose generated scenario catches the mutant: the recorded one, if that does."""
    recorded = str(MUTANTS[mutant].get("seed", 1))
    if catches(simulator, mutant, "--seed", recorded):
        return recorded

    for first in range(1, MOST_SEEDS, SEEDS_AT_ONCE):
        output = simulate(simulator, mutant, "--seeds", f"{first}..{first + SEEDS_AT_ONCE - 1}").stdout
        for seed in re.findall(r"(?m)^seed (\d+) failed", output):
            if catches(simulator, mutant, "--seed", seed):
                return seed
    return None


def fails_its_workload(simulator: Path, mutant: str) -> bool:
    """Returns whether some seed fails or traps with a mutant of Raft, and passes without."""
    workload = MUTANTS[mutant]["workload"]
    mutated = simulate(simulator, mutant, "--seeds", f"1..{MOST_SEEDS}", "--until-first", workload=workload)
    seeds = re.findall(r"(?m)^seed (\d+)$", mutated.stdout)
    if mutated.returncode == 0 or not seeds:
        print(f"{mutant}: NOT CAUGHT in {len(seeds)} seeds", flush=True)
        return False

    if simulate(simulator, "", "--seed", seeds[-1], "--until-first", workload=workload).returncode != 0:
        print(f"{mutant}: seed {seeds[-1]} of --{workload} FAILS WITHOUT IT TOO", flush=True)
        return False

    failure = re.search(r"(?m)^failed: (.{,140})", mutated.stdout)
    print(f"{mutant}: caught after {seeds[-1]} seeds: {failure[1] if failure else 'the core trapped'}", flush=True)
    return True


def is_caught(simulator: Path, mutant: str) -> bool:
    if mutant not in WITH_SCENARIO:
        return fails_its_workload(simulator, mutant)

    stored = (REGRESSIONS / f"{mutant}.jsonl").read_text()
    catching = catching_timing(simulator, mutant, stored)
    if catching is None:
        print(f"{mutant}: NOT CAUGHT by its scenario", flush=True)
        return False

    remark = "" if catching == stored else ", but only with another timing, which `mutants.py hunt` stores"
    print(f"{mutant}: {MUTANTS[mutant]['rule']}{remark}", flush=True)
    if "seed" not in MUTANTS[mutant]:
        return True

    seed = catching_seed(simulator, mutant)
    print(f"  also in seed {seed}" if seed else f"  NOT CAUGHT in {MOST_SEEDS} seeds", flush=True)
    return seed is not None


def verify(options: argparse.Namespace) -> None:
    lost = [name for name in MUTANTS if not is_caught(options.simulator, name)]
    if lost:
        sys.exit(f"lost: {', '.join(lost)}. If the checker has not changed, `mutants.py hunt` finds a new scenario")


def hunt(options: argparse.Namespace) -> None:
    simulator = options.simulator
    mutant = options.mutant
    path = REGRESSIONS / f"{mutant}.jsonl"

    text = catching_timing(simulator, mutant, path.read_text()) if path.exists() else None
    if text is None:
        seed = catching_seed(simulator, mutant) or sys.exit(f"{mutant}: not caught in {MOST_SEEDS} seeds")
        text = simulate(simulator, mutant, "--seed", seed, "--print").stdout
    path.write_text(text)

    # The simulator shrinks with the mutant alone, so the result may also fail without it.
    shrunk = simulate(simulator, mutant, str(path), "--rule", MUTANTS[mutant]["rule"]).stdout
    path.write_text(catching_timing(simulator, mutant, shrunk) or text)
    print(f"{mutant}: {len(path.read_text().splitlines()) - 1} steps")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    commands.add_parser("check", help="check that each mutant fits the sources, and has a scenario").set_defaults(run=check)

    command = commands.add_parser("copy", help="copy the package to FOLDER/mutants, with all mutants in it")
    command.add_argument("folder", type=Path)
    command.set_defaults(run=copy)

    command = commands.add_parser("verify", help="play each mutant's scenario or workload with the mutant and without it")
    command.add_argument("simulator", type=Path)
    command.set_defaults(run=verify)

    command = commands.add_parser("hunt", help="find a timing or a seed that catches a mutant, and store its shrunk scenario")
    command.add_argument("simulator", type=Path)
    command.add_argument("mutant", choices=WITH_SCENARIO)
    command.set_defaults(run=hunt)

    options = parser.parse_args()
    options.run(options)


if __name__ == "__main__":
    main()
