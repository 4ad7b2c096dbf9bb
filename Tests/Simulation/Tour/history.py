"""The clock of a round, and the file of its observations. ../Promises/History defines the format."""

import contextlib
import json
import shutil
import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# A JSON object of a scenario, a history or the API.
Record = dict[str, Any]
Milliseconds = int

# The names of a job's groups, by their numbers.
GROUPS: list[str] = ["app", "app1", "app2"]


class History:
    """Any thread may record. Times count from the creation of this object."""

    def __init__(self, path: Path, cluster: Record) -> None:
        self.path: Path = path
        # On CLOCK_MONOTONIC, which the tasks read too.
        self.start: Milliseconds = time.monotonic_ns() // 1_000_000
        self.counts: Counter[str] = Counter()
        self._lock: threading.Lock = threading.Lock()
        self.record("Cluster", cluster)

    def now(self) -> Milliseconds:
        return time.monotonic_ns() // 1_000_000 - self.start

    def sleep_until(self, moment: Milliseconds) -> None:
        time.sleep(max(0, moment - self.now()) / 1000)

    def record(self, kind: str, observation: Record) -> None:
        line = json.dumps({kind: observation}, separators=(",", ":"))
        with self._lock, self.path.open("a") as file:
            print(line, file=file)
            self.counts[kind] += 1

    @contextlib.contextmanager
    def playing(self, step: Record) -> Iterator[None]:
        """Records a step with the times at which the block began and ended, unless the block raises."""
        began = self.now()
        yield
        self.record("Step", step | {"Time": began, "Until": self.now()})

    def record_stall(self, since: Milliseconds) -> None:
        """Records a delay that the scenario did not plan, so that the checker does not blame the cluster for it."""
        self.record("Step", {"Time": since, "Until": self.now(), "Action": "pauseLeader", "Feature": "election"})

    def copy_to(self, path: Path) -> None:
        """Saves what has been recorded so far, in whole lines."""
        with self._lock:
            shutil.copyfile(self.path, path)
