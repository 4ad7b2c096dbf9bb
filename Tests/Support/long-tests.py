#!/usr/bin/env python3
"""Runs the parts of `make test-long` that have not passed on this commit, and keeps each part's result and output."""

import argparse
import hashlib
import json
import os
import re
import subprocess
import sys
import time
from dataclasses import asdict, dataclass
from pathlib import Path

DEFAULT_SETTINGS: dict[str, str] = {"FUZZ_SECONDS": "60", "TOUR_SECONDS": "3600"}
# Only the maintainers have the reference implementations.
REQUIRED_VARIABLES: dict[str, str] = {"oracles": "SERAI_ORACLES"}


@dataclass
class Result:
    """How a part ended."""

    has_passed: bool
    seconds: int


def git(*arguments: str) -> bytes:
    return subprocess.run(["git", *arguments], check=True, stdout=subprocess.PIPE).stdout


def run_name() -> str:
    """The commit, with a hash of uncommitted changes and of settings: a pass with CHAOS_SECONDS=1 is not one of the full part."""
    commit = git("rev-parse", "--short=12", "HEAD").decode().strip()

    # make lists the variables of its command line here, with their spaces escaped.
    given = re.split(r"(?<!\\) ", os.environ.get("MAKEFLAGS", "").partition("-- ")[2])
    settings = {setting for setting in given if setting and not setting.startswith("LONG_")}
    settings |= {f"{name}={value}" for name, value in os.environ.items() if re.fullmatch(r"[A-Z]+_SECONDS", name)}

    # Other untracked files, such as a copy of this output, change no result.
    new_sources = git("ls-files", "-z", "--others", "--exclude-standard", "Sources", "CShims", "Tests", "cni-plugins")
    changes = git("diff", "--binary", "HEAD") + " ".join(sorted(settings)).encode()
    for name in new_sources.split(b"\0")[:-1]:
        changes += name + Path(os.fsdecode(name)).read_bytes()

    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


def stored_result(folder: Path, part: str) -> Result | None:
    try:
        return Result(**json.loads((folder / f"{part}.json").read_text()))
    except (FileNotFoundError, json.JSONDecodeError):
        return None


def run_part(folder: Path, part: str) -> None:
    log = folder / f"{part}.log"
    goal = "fuzz" if part.startswith("fuzz-") else "test-long"
    name = part.removeprefix("fuzz-")
    print(f"== make {goal} NAME={name}: the output goes to {log}", flush=True)

    # A file, not a pipe: a process that a failed test has left behind would keep a pipe open.
    started = time.monotonic()
    with log.open("w") as output:
        command = ["make", "--no-print-directory", goal, f"NAME={name}"]
        status = subprocess.call(command, env=DEFAULT_SETTINGS | os.environ, stdout=output, stderr=output)

    result = Result(has_passed=status == 0, seconds=round(time.monotonic() - started))
    (folder / f"{part}.json").write_text(json.dumps(asdict(result)))
    if not result.has_passed:
        print(*log.read_text(errors="replace").splitlines()[-40:], sep="\n", flush=True)


def resume(folder: Path, parts: list[str], deadline: float) -> None:
    results = {part: stored_result(folder, part) for part in parts}
    untried = [part for part, result in results.items() if not result]
    failed = [part for part, result in results.items() if result and not result.has_passed]
    if passed := len(parts) - len(untried) - len(failed):
        print(f"{passed} of {len(parts)} parts have passed earlier, and are not run again", flush=True)

    # Failed parts come last, or a long one would use up every sitting.
    for part in untried + failed:
        run_part(folder, part)
        if time.monotonic() >= deadline:
            return


def report(folder: Path, parts: list[str]) -> bool:
    """Prints every part's result, and returns whether all have passed."""
    results = {part: stored_result(folder, part) for part in parts}
    print(f"\nresults in {folder}:")
    for part, result in results.items():
        if result:
            print(f"{result.seconds:6} s  {'passed' if result.has_passed else 'FAILED'}   {part}")
        else:
            print(f"{'':8}  not run  {part}")
    return all(result and result.has_passed for result in results.values())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path, help="gets a folder for each commit")
    parser.add_argument("parts", nargs="+", help="names of `make test-long`, and those of `make fuzz` as fuzz-NAME")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="start no further part after this time")
    options = parser.parse_args()

    try:
        folder = options.results / run_name()
    except (FileNotFoundError, subprocess.CalledProcessError):
        print("There is no commit to keep the results for, so this run cannot be resumed.")
        folder = options.results / time.strftime("%Y%m%d-%H%M%S")
    folder.mkdir(parents=True, exist_ok=True)

    skipped = {part: name for part, name in REQUIRED_VARIABLES.items() if part in options.parts and name not in os.environ}
    parts = [part for part in options.parts if part not in skipped]
    try:
        resume(folder, parts, deadline=time.monotonic() + options.minutes * 60)
    except KeyboardInterrupt:
        print("\ninterrupted; the same command resumes")

    have_all_passed = report(folder, parts)
    for part, name in skipped.items():
        print(f"{'':8}  skipped  {part}: {name} is not set")
    return 0 if have_all_passed else 1


if __name__ == "__main__":
    sys.exit(main())
