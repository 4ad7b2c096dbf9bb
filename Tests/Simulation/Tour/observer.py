"""Records views of the cluster, and the stalls and elections that a busy host causes."""

import contextlib
import threading
import time
from collections.abc import Iterator

from api import FAILURES
from cluster import Cluster
from history import History, Milliseconds, Record
from threads import spawn
from views import ViewReader

VIEW_INTERVAL: Milliseconds = 500
MOST_READINGS: int = 4
TICK: Milliseconds = 100
# The host has stalled if a sleeping thread wakes up this late, or if one reading of the API takes this long.
STALL: Milliseconds = 700


class Observer:
    """Watches from its creation until the round ends."""

    def __init__(self, cluster: Cluster, history: History) -> None:
        self.stalls: int = 0
        self.volume_moves: int = 0
        # The dynamic volume is created on the first node.
        self._volume_node: int = 0
        self._cluster: Cluster = cluster
        self._history: History = history
        self._reader: ViewReader = ViewReader(has_health=not cluster.is_nomad, volume=cluster.volume)
        self._lock: threading.Lock = threading.Lock()
        self._last_reading: Record = {}
        self._term: str | None = None
        self._term_seen: Milliseconds = 0
        self._server_faults: list[Record] = []
        self._last_server_fault: Milliseconds = -1
        spawn(self._keep_viewing)
        spawn(self._watch_host)

    def take_view(self) -> bool:
        """Returns false if a request failed, or if the state did not hold still."""
        with self._lock, contextlib.suppress(*FAILURES):
            for _ in range(MOST_READINGS):
                began = self._history.now()
                previous = self._last_reading
                self._last_reading = self._read()

                # The API has no transactions. But if two readings agree, all of it was true between them.
                if self._last_reading == previous:
                    self._history.record("View", {"Time": began} | previous)
                    self._count_move(previous["VolumeNode"])
                    return True
        return False

    @contextlib.contextmanager
    def expecting_elections(self, step: Record) -> Iterator[None]:
        """During the block, `step` accounts for a leader that is slow or new."""
        self._server_faults.append(step)
        try:
            yield
        finally:
            self._last_server_fault = self._history.now()
            self._server_faults.remove(step)

    def _count_move(self, node: int | None) -> None:
        if node is not None and node != self._volume_node:
            self._volume_node = node
            self.volume_moves += 1

    def _read(self) -> Record:
        began = self._history.now()
        try:
            api = self._cluster.leader().api
            term = api.get("agent/self")["stats"]["raft"]["term"]
            if self._term not in (None, term):
                self._record_unless_planned(self._term_seen)
            self._term = term
            self._term_seen = began
            return self._reader.read(api)
        finally:
            if self._history.now() - began > STALL:
                self._record_unless_planned(began)

    def _record_unless_planned(self, since: Milliseconds) -> None:
        if not self._server_faults and self._last_server_fault < since:
            self._record_stall(since)

    def _record_stall(self, since: Milliseconds) -> None:
        self.stalls += 1
        self._history.record_stall(since)

    def _keep_viewing(self) -> None:
        while True:
            self._cluster.check_agents()
            self.take_view()
            time.sleep(VIEW_INTERVAL / 1000)

    def _watch_host(self) -> None:
        last_tick = self._history.now()
        while True:
            time.sleep(TICK / 1000)
            now = self._history.now()
            if now - last_tick > TICK + STALL:
                self._record_stall(last_tick)
            last_tick = now
