"""Compares the exit statuses of commands with what the witness saw the tasks do.

Only the tasks' own reports count here, never the API. A success must be backed by instances that served. A failure is wrong if
the new instances came up promptly and stayed up while nothing else happened that could explain it. A command that stops work
must be followed by the end of those tasks, and a drain must not succeed before that.
"""

import enum
import json
import math
from dataclasses import dataclass, field
from pathlib import Path

from history import Milliseconds, Record
from witness import LAST_EVENTS

SUCCEEDED, FAILED, BLOCKED = range(3)
# Instances that serve this soon after a command began have missed no deadline, and have not waited for other work.
PROMPTLY: dict[int, Milliseconds] = {FAILED: 3_000, BLOCKED: 10_000}
# A killed task cannot report its end, which is recorded when the witness sees its connection close.
REPORTING: Milliseconds = 1_000


class Claim(enum.Enum):
    """What status 0 says of the tasks that a command is about."""

    SERVING = "served"
    WORKING = "finished or still run"
    FINISHED = "finished"
    STOPPING = "been told to stop"
    GONE = "ended"


@dataclass
class Goal:
    """What a command asks of one group."""

    group: int
    count: int
    # None for any.
    release: int | None = None


@dataclass
class Exit:
    """One command. It has neither goals nor targets where it is documented to return before anything runs."""

    command: str
    job: str
    goals: list[Goal]
    began: Milliseconds
    claim: Claim = Claim.SERVING
    # The tasks that it stops, by fields of their start event.
    targets: Record | None = None
    ended: Milliseconds = 0
    status: int = 0
    output: str = ""


@dataclass
class Process:
    """One run of a main task."""

    start: Record
    serving: list[list[float]] = field(default_factory=list)
    signalled: float = math.inf
    ended: float = math.inf
    has_finished: bool = False

    def backs(self, claim: Claim, since: float, until: float) -> bool:
        """Whether the claim was true at some moment of this span."""
        match claim:
            case Claim.SERVING:
                return any(first <= until and last >= since for first, last in self.serving)
            case Claim.WORKING:
                return self.start["Time"] <= until and (self.has_finished or self.ended >= since)
            case Claim.FINISHED:
                return self.has_finished and self.ended <= until
            case Claim.STOPPING:
                return min(self.signalled, self.ended) <= until
            case Claim.GONE:
                return self.ended <= until


class Evidence:
    """The steps and the tasks' reports of a history."""

    def __init__(self, history: Path, faults: set[str]) -> None:
        lines = [json.loads(line) for line in history.read_text().splitlines()]
        cluster = lines[0]["Cluster"]
        # How long the servers may take to learn that an instance is gone.
        self._delay: Milliseconds = cluster["Heartbeat"] + cluster["Latency"]
        self._faults: set[str] = faults | {"restoreSnapshot"}
        self._steps: list[Record] = [line["Step"] for line in lines if "Step" in line]
        self._processes: list[Process] = _processes([line["Task"] for line in lines if "Task" in line])

    def contradiction(self, command: Exit) -> str | None:
        """Why the exit status is wrong; None if it agrees with the witness."""
        # `-wait` passes a task's own status on.
        if command.status not in (SUCCEEDED, FAILED, BLOCKED) and command.claim != Claim.FINISHED:
            return "that is no documented status"
        if command.targets:
            return self._false_stop(command)
        if not command.goals:
            return None
        if command.status == SUCCEEDED:
            return self._false_success(command)
        return self._false_failure(command) if command.claim == Claim.SERVING else self._false_failure_of_batch(command)

    def _false_stop(self, command: Exit) -> str | None:
        until = command.ended + (self._delay if command.claim == Claim.STOPPING else REPORTING)
        others = self._other_steps(command, command.began - self._delay, until)

        # `alloc stop` has stopped its allocation also if the replacement finds no node, or its deployment fails.
        if command.status != SUCCEEDED and command.command != "alloc stop":
            return None if others else "nothing has interfered with it"
        if any(step["Action"] in self._faults or _replaces_goal(step, command) for step in others):
            return None

        targets = [each for each in self._processes if each.start["Time"] < command.began and command.targets.items() <= each.start.items()]
        left = [each for each in targets if not each.backs(command.claim, command.began, until)]
        return f"{len(left)} of {len(targets)} tasks have not {command.claim.value}" if left else None

    def _false_failure_of_batch(self, command: Exit) -> str | None:
        if self._runs_on_every_node(command) or self._other_steps(command, command.began - self._delay, command.ended):
            return None

        for goal in command.goals:
            new = [each for each in self._of(command, goal) if each.start["Time"] >= command.began]
            if _instances(new) < max(goal.count, 1) or not all(each.backs(Claim.FINISHED, 0, command.ended) for each in new):
                return None
        return "all its instances have finished"

    def _false_success(self, command: Exit) -> str | None:
        if any(_replaces_goal(step, command) for step in self._other_steps(command, command.began, command.ended)):
            return None

        # This early return is documented, and the command must have said so.
        if command.command == "job run" and "is blocked: it runs on no node" in command.output:
            return None

        since = command.began - self._delay
        # After a fault the servers may go by reports of any age.
        if any(step["Action"] in self._faults for step in self._other_steps(command, since, command.ended)):
            since = 0

        for goal in command.goals:
            serving = [each for each in self._of(command, goal) if each.backs(command.claim, since, command.ended)]
            if command.command == "job restart":
                serving = [each for each in serving if each.start["Time"] >= command.began]
            if _instances(serving) < goal.count:
                return f"only {_instances(serving)} of {goal.count} instances of group {goal.group} have {command.claim.value}"
        return None

    def _false_failure(self, command: Exit) -> str | None:
        if self._runs_on_every_node(command):
            return None

        # A promotion's goal is only the least that its success needs.
        if command.command == "deployment promote":
            return None

        deadline = command.began + PROMPTLY[command.status]
        end = max(deadline, command.ended)
        has_freed_capacity = any(each.start["Job"] != command.job and command.began <= each.ended <= end for each in self._processes)
        if has_freed_capacity or self._other_steps(command, command.began - self._delay, end):
            return None

        for goal in command.goals:
            new = [each for each in self._of(command, goal) if command.began <= each.start["Time"] <= end]
            steady = [each for each in new if any(first <= deadline and last > end for first, last in each.serving)]
            if not new or len(steady) < len(new) or _instances(steady) < goal.count:
                return None
        return "all new instances served without anybody's help"

    def _runs_on_every_node(self, command: Exit) -> bool:
        """The witness does not know how many instances such a job should have."""
        submissions = [step for step in self._steps if step["Action"] == "submit" and step["Job"] == command.job.split("/")[0]]
        return any(step["Shape"]["Kind"] in ("system", "sysbatch") for step in submissions)

    def _of(self, command: Exit, goal: Goal) -> list[Process]:
        of_group = [each for each in self._processes if (each.start["Job"], each.start["Group"]) == (command.job, goal.group)]
        return [each for each in of_group if goal.release in (None, each.start["Release"])]

    def _other_steps(self, command: Exit, since: float, until: float) -> list[Record]:
        during = [step for step in self._steps if step["Time"] <= until and step["Until"] >= since]
        return [step for step in during if step["Time"] != command.began or step["Action"] in self._faults]


def _replaces_goal(step: Record, command: Exit) -> bool:
    return step["Action"] == "restoreSnapshot" or (step["Action"] in ("submit", "scale") and step["Job"] == command.job)


def _instances(processes: list[Process]) -> int:
    return len({each.start["Allocation"] for each in processes})


def _processes(events: list[Record]) -> list[Process]:
    processes: list[Process] = []
    latest: dict[str, Process] = {}
    for event in events:
        if event["Event"] == "started":
            processes.append(Process(event))
            latest[event["Allocation"]] = processes[-1]

        process = latest[event["Allocation"]]
        if event["Event"] == "beganServing":
            process.serving.append([event["Time"], math.inf])
        elif event["Event"] in LAST_EVENTS | {"stoppedServing", "signalled"} and process.serving:
            process.serving[-1][1] = min(process.serving[-1][1], event["Time"])

        if event["Event"] == "signalled":
            process.signalled = min(process.signalled, event["Time"])
        if event["Event"] in LAST_EVENTS:
            process.ended = event["Time"]
            process.has_finished = event["Event"] == "finished"
    return processes
