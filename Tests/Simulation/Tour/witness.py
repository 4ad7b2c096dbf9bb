"""Records what the main tasks really do, and tells them when to misbehave. The other side is task.c."""

import contextlib
import json
import socket
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from history import GROUPS, History, Record
from threads import spawn

WORK: bytes = b"w"
FAIL_CHECK: bytes = b"f"
CRASH: bytes = b"c"
LAST_EVENTS: set[str] = {"finished", "crashed", "killed"}
# What a task must find for each use of the host volume.
MOUNTS: dict[str, str] = {"unused": "none", "reader": "ro", "writer": "rw", "singleWriter": "rw", "movable": "rw"}


class Task:
    """One process of a main task."""

    def __init__(self, connection: socket.socket, node: int, greeting: str) -> None:
        environment = dict(word.split("=", 1) for word in greeting.split())
        self.connection: socket.socket = connection
        self.node: int = node
        self.allocation: str = environment["NOMAD_ALLOC_ID"]
        self.job: str = environment["NOMAD_JOB_ID"]
        self.group: int = GROUPS.index(environment["NOMAD_GROUP_NAME"])
        self.index: int = int(environment["NOMAD_ALLOC_INDEX"])
        self.kind: str = environment["KIND"]
        self.release: int = int(environment["RELEASE"])
        self.flaw: str = environment["FLAW"]
        self.value: int | None = int(environment["VALUE"]) if environment["VALUE"] else None
        self.has_dynamic_volume: bool = environment["VOLUME"] == "movable"

        if environment["MOUNT"] != MOUNTS[environment["VOLUME"]]:
            raise RuntimeError(f"a task has the wrong access to its volume: {greeting}")

    def identity(self) -> Record:
        instance = {"Job": self.job, "Group": self.group, "Index": self.index, "Node": self.node}
        return instance | {"Release": self.release, "Value": self.value}


@dataclass
class Conditions:
    """What makes tasks misbehave at present. Faults may overlap, so a list has an entry for each."""

    crashing: list[Task] = field(default_factory=list)
    failing_checks: list[Task] = field(default_factory=list)
    broken_releases: list[int] = field(default_factory=list)
    broken_nodes: list[int] = field(default_factory=list)
    lowest_value: int = 0
    highest_value: int = 0

    def order_for(self, task: Task) -> bytes:
        is_broken = task.flaw == "crashes" or task.release in self.broken_releases
        is_on_broken_node = task.kind == "system" and task.node in self.broken_nodes
        if is_broken or is_on_broken_node or task in self.crashing:
            return CRASH

        has_valid_value = task.value is None or self.lowest_value <= task.value <= self.highest_value
        if task.flaw == "failsCheck" or task in self.failing_checks or not has_valid_value:
            return FAIL_CHECK
        return WORK


class Witness:
    """Listens on one socket for each node."""

    def __init__(self, history: History, sockets: list[Path]) -> None:
        self._history: History = history
        self._conditions: Conditions = Conditions()
        self._running: set[Task] = set()
        self._volume_tokens: set[str] = set()
        self._lock: threading.Lock = threading.Lock()
        for node, path in enumerate(sockets):
            listener = socket.socket(socket.AF_UNIX)
            listener.bind(str(path))
            listener.listen()
            spawn(self._accept, listener, node)

    def target(self, step: Record) -> Task | None:
        """The running task that a step hits, if its job or the job's launches have any. The step then names it."""
        with self._lock:
            tasks = [task for task in self._running if task.job.split("/")[0] == step["Job"]]
        if not tasks:
            return None

        tasks.sort(key=lambda task: (task.job, task.group, task.index, task.node))
        task: Task = tasks[step["Amount"] % len(tasks)]
        step.update(Allocation=task.allocation, Node=task.node)
        return task

    def is_idle(self, node: int) -> bool:
        """Whether all tasks of a node have ended or got their signal."""
        with self._lock:
            return all(task.node != node for task in self._running)

    def allocations(self, job: str, node: int) -> set[str]:
        """The allocations of a job whose tasks run on this node."""
        with self._lock:
            return {task.allocation for task in self._running if task.job == job and task.node == node}

    def volume_tokens(self) -> set[str]:
        """What tasks have written to the dynamic volume."""
        with self._lock:
            return set(self._volume_tokens)

    @contextlib.contextmanager
    def changing(self) -> Iterator[Conditions]:
        """Lets the block change the conditions, and then gives every task its order."""
        with self._lock:
            yield self._conditions
            for task in self._running:
                with contextlib.suppress(ConnectionError):
                    task.connection.send(self._conditions.order_for(task))

    def _accept(self, listener: socket.socket, node: int) -> None:
        while True:
            spawn(self._follow, listener.accept()[0], node)

    def _follow(self, connection: socket.socket, node: int) -> None:
        with connection:
            lines = _lines(connection)
            greeting = next(lines, None)
            start = next(lines, None)
            if greeting is None or start is None:
                return

            task = Task(connection, node, greeting)
            event = json.loads(start)
            self._record(task, event | task.identity())
            with self.changing():
                self._running.add(task)

            for event in map(json.loads, lines):
                self._record(task, event)
                if event["Event"] == "wrote" and task.has_dynamic_volume:
                    with self._lock:
                        self._volume_tokens.add(event["Token"])
                if event["Event"] == "signalled":
                    self._forget(task)

            self._forget(task)
            if event["Event"] not in LAST_EVENTS:
                self._history.record("Task", {"Time": self._history.now(), "Event": "killed", "Allocation": task.allocation})

    def _forget(self, task: Task) -> None:
        with self._lock:
            self._running.discard(task)

    def _record(self, task: Task, event: Record) -> None:
        self._history.record("Task", event | {"Time": event["Time"] - self._history.start, "Allocation": task.allocation})


def _lines(connection: socket.socket) -> Iterator[str]:
    # A task that ends with an unread order resets its connection.
    with connection.makefile() as file, contextlib.suppress(ConnectionResetError):
        yield from file
