"""The file of Docker's answers, the list of known differences, and the comparison."""

import fnmatch
from dataclasses import dataclass
from pathlib import Path

from options import Case

# The answers of each case, by its number.
Views = dict[int, dict[str, str]]

RECORDED: Path = Path(__file__).with_name("answers.txt")
KNOWN: Path = Path(__file__).with_name("differences.txt")
# The value of a key that a probe did not print, and of one that its machine could not answer.
ABSENT, UNKNOWN = "-", "?"
# Only a Docker on the same kernel can answer these: recent kernels do not keep the soft limit of cgroup v1.
KERNEL_KEYS: set[str] = {"cgroup.reserved memory"}
# Programs treat these errors alike.
REFUSALS: set[str] = {"EACCES", "EPERM", "EROFS"}
HEADER: str = """\
# What the probe saw on Nomad with dockerd; `make record-docker` writes this file. Tabs separate the fields.
# First each case with its number. Then each key with a value and the cases that gave it; * is all that are not named.
"""


def write(path: Path, cases: list[Case], views: Views) -> None:
    lines = [f"case\t{number}\t{' '.join(case)}" for number, case in enumerate(cases)]
    for key in sorted({key for view in views.values() for key in view}):
        numbers: dict[str, list[str]] = {}
        for number in sorted(views):
            numbers.setdefault(views[number].get(key, ABSENT), []).append(str(number))
        most, *others = sorted(numbers, key=lambda value: (-len(numbers[value]), value))
        lines += [f"{key}\t{value}\t{' '.join(numbers[value])}" for value in others] + [f"{key}\t{most}\t*"] * (most != ABSENT)
    path.write_text(HEADER + "\n".join(lines) + "\n")


def read(path: Path) -> tuple[list[Case], Views]:
    cases: list[Case] = []
    views: Views = {}
    for key, value, numbers in (line.split("\t") for line in path.read_text().splitlines() if not line.startswith("#")):
        if key == "case":
            views[len(cases)] = {}
            cases.append(tuple(numbers.split()))
        else:
            for number in views if numbers == "*" else map(int, numbers.split()):
                views[number].setdefault(key, UNKNOWN if key in KERNEL_KEYS else value)
    return cases, views


def matches(text: str, patterns: str) -> bool:
    return any(fnmatch.fnmatchcase(text, pattern) for pattern in patterns.split(", "))


@dataclass(frozen=True)
class Rule:
    """One line of differences.txt, with one of its keys."""

    line: int
    key: str
    when: str
    docker: str
    serai: str

    def applies(self, key: str, case: Case) -> bool:
        return fnmatch.fnmatchcase(key, self.key) and any(matches(value, self.when) for value in case)


def known_rules() -> list[Rule]:
    rules: list[Rule] = []
    for number, line in enumerate(KNOWN.read_text().splitlines(), 1):
        if line.startswith("  "):
            keys, when, docker, serai = line.strip().split(" | ")
            rules += [Rule(number, key, when, docker, serai) for key in keys.split(", ")]
    return rules


def compare(cases: list[Case], docker: Views, serai: Views, calls: list[str], is_complete: bool) -> list[str]:
    """What is wrong: differences that the list does not have and, if all cases ran, rules of the list that nothing needs.

    `calls` are the system calls that this processor has.
    """
    rules = known_rules()
    unused = set(rules)
    found: dict[tuple[str, str, str], list[int]] = {}
    for number, ours in serai.items():
        theirs, case = docker[number], cases[number]
        for key in ["failure"] if "failure" in ours or "failure" in theirs else {*ours, *theirs}:
            values = theirs.get(key, ABSENT), ours.get(key, ABSENT)
            is_unasked = key[5:].partition("(")[0] not in calls or ours.get("filter.answers") not in ("yes", "EBUSY")
            # With NET_RAW, Serai's listener gets this call before the probe's tracer.
            is_unasked |= key == "call.socket(AF_PACKET)" and "node=plain" not in case
            is_unknown = UNKNOWN in values or (key.startswith("call.") and is_unasked)
            if (values[0] == values[1] or set(values) <= REFUSALS) and not is_unknown:
                continue
            # What differs for a task's process differs for a command that is run in it.
            fitting = [rule for rule in rules if rule.applies(key, case) or rule.applies(key.removeprefix("exec."), case)]
            fitting = [rule for rule in fitting if is_unknown or (matches(values[0], rule.docker) and matches(values[1], rule.serai))]
            unused -= set(fitting)
            if not fitting and not is_unknown:
                found.setdefault((key, *values), []).append(number)
    problems: list[str] = []
    # Keys that differ in the same way in the same cases make one line.
    lines: dict[tuple[tuple[int, ...], str, str], list[str]] = {}
    for (key, theirs_value, ours_value), each in sorted(found.items()):
        lines.setdefault((tuple(sorted(each)), theirs_value, ours_value), []).append(key)
    for (numbers, *both), keys in sorted(lines.items()):
        shared = [value for value in cases[numbers[0]] if all(value in cases[number] for number in numbers)]
        where = f"{len(numbers)} cases, first {numbers[0]}" + f", all with {' '.join(shared)}" * bool(shared)
        problems.append(f"{', '.join(keys)}\n    Docker: {both[0]}\n    Serai:  {both[1]}\n    in {where}")
    if is_complete:
        problems += [f"{KNOWN.name}:{rule.line}: {rule.key} no longer differs in this way" for rule in rules if rule in unused]
    return problems
