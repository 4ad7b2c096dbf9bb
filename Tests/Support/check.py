#!/usr/bin/env python3
"""Selects what a change can affect, says what that is, and then lints, builds and tests it; `make check` calls this.

A file that belongs to a target of Package.swift affects every target that depends on that one. Their unit tests run, without the
long suites. Integration tests are too slow for that rule: the smoke tests stand in for them, and a suite runs only if it has
changed or reads a file that has. Such files are found by their paths in the tests' sources, and by the tables below.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import textwrap
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

INTEGRATION: str = "IntegrationTests"
# It reads all sources, and takes seconds.
LAYOUT: str = "LayoutTests"
# A helper with more users than this is common code, which the smoke tests cover.
MOST_USERS_OF_A_HELPER: int = 6

MAKEFILES: list[str] = ["Makefile", "*.mk"]
WEB_UI: list[str] = ["Sources/Interface/WebUI/app/*"]

# Test targets and suites that depend on files without spelling out their paths.
READERS: dict[str, list[str]] = {
    "DocumentationTests": ["*.md", "docs/*", *MAKEFILES],
    # Only the samples of released data reach the code that converts it.
    "IntegrationTests.ReleasedDataTests": [f"Sources/*/{module}/Migration/*" for module in ("State", "Client", "Supervisor")],
    "IntegrationTests.ShellBlockTests": ["README.md", "docs/*.md"],
    "SupervisorTests": ["Tests/Isolation/Probes/*"],
}
# The arguments of make that check other files than Swift. The linters run before the build, and the others after the tests.
LINTERS: dict[str, list[str]] = {
    "lint NAME=c": ["*.c", "*.h"],
    "lint NAME=python": ["*.py"],
    "lint NAME=shell": ["*.sh", ".ci/run"],
    "lint NAME=swift": [".swift-format"],
    "lint NAME=ui": WEB_UI,
}
OTHER_TESTS: dict[str, list[str]] = {
    "check-fuzz": ["Tests/Fuzz/*"],
    "test-make": [*MAKEFILES, "Package.swift", ".ci/run", "Tests/Support/*.py", "Tests/Support/*.sh", "debian/build/*.sh"],
    "test-ui": [*WEB_UI, "Tests/UI/*"],
}


@dataclass(frozen=True)
class Target:
    """A target of Package.swift."""

    name: str
    folder: str
    is_test: bool
    # Itself and all that it imports or starts, directly or not.
    needs: frozenset[str]

    def holds(self, path: str) -> bool:
        return path.startswith(self.folder + "/")


@dataclass(frozen=True)
class TestFile:
    """A Swift file of a test target."""

    path: str
    target: str
    # The text without its comment lines.
    code: str

    def suites(self) -> set[str]:
        """Returns `Target.Suite` for each top-level type that has tests in this file."""
        parts: list[str] = re.split(r"(?m)^(?:[^\s/].*?)?\b(?:struct|class|enum|extension) (\w+)[^\n]*\s\{$", self.code)
        return {f"{self.target}.{name}" for name, body in zip(parts[1::2], parts[2::2]) if "@Test" in body}

    def reads(self, path: str) -> bool:
        """Returns whether the code names the file, or a folder above it."""
        # A script or sample below Tests/Support/Plugins is used through whichever file of that folder the test names.
        components: list[str] = path.split("/")
        if not path.endswith(".swift") and "/".join(components[:3]) in self.code:
            return True

        folders: list[str] = ["/".join(components[:count]) for count in range(1, len(components))]
        names_folder: bool = any(f'/{folder}"' in self.code or f"/{folder}/\\(" in self.code for folder in folders)
        return names_folder and "packageFolder" in self.code


@dataclass
class Selection:
    """What is to be built and run."""

    built: set[str] = field(default_factory=set)
    # Test targets and suites. The long suites among them run only if they are in `changed_suites`.
    tests: set[str] = field(default_factory=set)
    changed_suites: set[str] = field(default_factory=set)


def output(*command: str, environment: dict[str, str] | None = None) -> str:
    return subprocess.run(command, env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout


def changed_files(base: str) -> list[str]:
    """Returns the files that differ from where this branch left `base`, also those that are uncommitted, new or deleted."""
    try:
        fork: str = output("git", "merge-base", base, "HEAD").strip()
    except subprocess.CalledProcessError:
        sys.exit(f"cannot compare with {base}: name a branch or commit of this repository, as in `make check BASE=HEAD`")

    tracked: str = output("git", "diff", "-z", "--name-only", "--no-renames", fork, "--")
    new: str = output("git", "ls-files", "-z", "--others", "--exclude-standard")
    return sorted(set((tracked + new).split("\0")) - {""})


def read_package(swift: str) -> list[Target]:
    environment: dict[str, str] = os.environ | {"SERAI_LIST_USED": "1"}
    environment.pop("SERAI_TARGETS", None)

    targets: list[Target] = []
    for target in json.loads(output(swift, "package", "dump-package", environment=environment))["targets"]:
        needs = frozenset([target["name"], *(dependency["byName"][0] for dependency in target["dependencies"])])
        targets.append(Target(target["name"], target["path"], is_test=target["type"] == "test", needs=needs))
    return targets


def read_test_files(targets: list[Target]) -> list[TestFile]:
    return [
        TestFile(str(path), target.name, code=re.sub(r"(?m)^ *//.*\n", "", path.read_text()))
        for target in targets
        if target.is_test
        for path in Path(target.folder).rglob("*.swift")
    ]


def matching(table: dict[str, list[str]], paths: list[str]) -> list[str]:
    """Returns the keys that have a pattern for one of the paths."""
    return [key for key, patterns in table.items() if any(fnmatch(path, pattern) for path in paths for pattern in patterns)]


def changed_targets(paths: list[str], targets: list[Target]) -> set[str]:
    # The headers directly in CShims belong to no target, but to every shim that includes them.
    headers: list[str] = [Path(path).name for path in paths if Path(path).parent == Path("CShims")]
    includers: list[str] = [str(file) for file in Path("CShims").rglob("*.[ch]") if any(name in file.read_text() for name in headers)]
    return {target.name for target in targets if any(map(target.holds, paths + includers))}


def tests_using(file: TestFile, test_files: list[TestFile]) -> set[str]:
    """Returns the file's own suites. For a helper it returns the unit target, or the integration suites that name its type."""
    if suites := file.suites():
        return suites
    if file.target != INTEGRATION:
        return {file.target}

    helper: re.Pattern[str] = re.compile(rf"\b{re.escape(Path(file.path).stem)}\b")
    users = {suite for other in test_files if other.target == INTEGRATION and helper.search(other.code) for suite in other.suites()}
    return users if len(users) <= MOST_USERS_OF_A_HELPER else set()


def select(paths: list[str], targets: list[Target]) -> Selection:
    changed: set[str] = changed_targets(paths, targets)
    affected: list[Target] = [target for target in targets if target.needs & changed]

    selection = Selection()
    selection.tests = {target.name for target in affected if target.is_test} - {INTEGRATION}
    selection.tests |= {LAYOUT, *matching(READERS, paths)}

    test_files: list[TestFile] = read_test_files(targets)
    for file in test_files:
        if file.path in paths:
            selection.changed_suites |= file.suites()
        if file.path in paths or any(map(file.reads, paths)):
            selection.tests |= tests_using(file, test_files)

    selection.built = {INTEGRATION, *(target.name for target in affected), *(name.split(".")[0] for name in selection.tests)}
    return selection


def any_of(names: set[str]) -> str:
    """Returns a pattern for the suites that are named, or whose target is."""
    return "^(" + "|".join(map(re.escape, sorted(names))) + r")(\.|$)"


def say(title: str, items: list[str] | set[str], separator: str = " ") -> None:
    if items:
        text: str = separator.join(sorted(items))
        print(textwrap.fill(text, 120, initial_indent=f"{title + ':':15}", subsequent_indent=" " * 15, break_on_hyphens=False), flush=True)


def make(*arguments: str) -> bool:
    return subprocess.call(["make", "--no-print-directory", *arguments]) == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--base", required=True, help="the branch or commit to compare with")
    parser.add_argument("--swift", default="swift")
    parser.add_argument("--long", nargs="*", default=[], help="suites that run only if they have changed")
    parser.add_argument("runner", nargs="+", help="the command of run-tests.py, with the smoke tests")
    options = parser.parse_args()

    paths: list[str] = changed_files(options.base)
    selection: Selection = select(paths, read_package(options.swift))
    left_out: set[str] = set(options.long) - selection.changed_suites
    swift_files: list[str] = [path for path in paths if path.endswith(".swift") and Path(path).is_file()]
    linters: list[str] = matching(LINTERS, paths)
    other_tests: list[str] = matching(OTHER_TESTS, paths)

    targets: set[str] = {name for name in selection.tests if "." not in name}
    print(f"Files that differ from {options.base}: {len(paths)}, of which {len(swift_files)} are linted as Swift.")
    say("test targets", targets)
    say("suites", {name for name in selection.tests - targets - left_out if name.split(".")[0] not in targets})
    say("too long", {name for name in left_out if re.search(any_of(selection.tests), name)})
    say("also", ["the smoke tests", *(f"make {goal}" for goal in linters + other_tests)], separator=", ")

    # One run reports every failure that it can.
    results: dict[str, bool] = {f"make {goal}": make(*goal.split()) for goal in linters}
    if swift_files:
        results["swift format lint"] = subprocess.call([options.swift, "format", "lint", "--strict", "--parallel", *swift_files]) == 0

    results["the build"] = make("selected-tests", "TEST_TARGETS=" + " ".join(sorted(selection.built)))
    if results["the build"]:
        results["the tests"] = subprocess.call([*options.runner, "--only", any_of(selection.tests), "--skip", any_of(left_out)]) == 0
        # The integration tests need every program, so these have nothing left to build.
        results |= {f"make {goal}": make("-o", "build", "-o", "build-tests", goal) for goal in other_tests}

    if failed := [name for name, has_passed in results.items() if not has_passed]:
        print(f"✘ The check failed in: {', '.join(failed)}.")
        return 1
    print("✔ The check passed." if os.geteuid() == 0 else "✔ The check passed, without the tests that need root.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
