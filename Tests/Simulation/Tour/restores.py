"""Plays a scenario's backups and restores of the dynamic volume, and knows which writes they may take back."""

import contextlib
import json

from api import API, FAILURES
from cluster import Cluster
from history import History, Record
from witness import Witness

# A token begins with this much of its allocation's ID.
ALLOCATION_PREFIX: int = 8


class Restores:
    """A restore stays on the volume's node, and uses the scenario's last backup."""

    def __init__(self, cluster: Cluster, history: History, witness: Witness) -> None:
        self._cluster: Cluster = cluster
        self._history: History = history
        self._witness: Witness = witness
        self._path: str = f"volume/host/{cluster.volume}"
        # The writes that each backup must have.
        self._backups: dict[str, set[str]] = {}
        # Each restore's step and backup, and the allocations whose later writes it takes back.
        self._restores: list[tuple[Record, str, set[str]]] = []

    def back_up(self, api: API) -> None:
        tokens = self._witness.volume_tokens()
        # A backup in progress may lack them.
        if not api.get(self._path).get("Transfer"):
            self._backups[api.put(f"{self._path}/backup")["Volume"]["Transfer"]["ID"]] = tokens

    def restore(self, api: API, step: Record) -> None:
        volume = api.get(self._path)
        listed = [backup["ID"] for backup in volume.get("Backups") or [] if backup["ID"] in self._backups]
        if not listed:
            return

        users = volume["Allocations"] or []
        try:
            api.put(f"volumes/restore?volume=movable&backup_id={listed[-1]}&node_id={volume['NodeID']}")
        finally:
            # A request that has failed may have been carried out, and a user may have been placed meanwhile.
            with contextlib.suppress(*FAILURES):
                users += api.get(self._path)["Allocations"] or []
            writers = {name[:ALLOCATION_PREFIX] for name in self._witness.volume_tokens() | {user["ID"] for user in users}}
            self._restores.append((step, listed[-1], writers))

            # The operator has ordered these stops, so the checker holds them to no budget.
            for allocation, job in {user["ID"]: user["JobID"] for user in users}.items():
                stop = {"Action": "stopAllocation", "Job": job, "Allocation": allocation, "Until": self._history.now()}
                self._history.record("Step", step | stop)

    def finish(self) -> None:
        """Repeats a restore that a fault has ended halfway, as the manual advises."""

        def is_over() -> bool:
            volume = json.loads(self._cluster.request("GET", self._path))
            has_failed = volume["State"] != "ready" and volume.get("TransferProblem", "").startswith("the restore has failed")
            if has_failed:
                self.restore(self._cluster.leader().api, self._restores[-1][0] | {"Time": self._history.now()})
            return not has_failed and not volume.get("Transfer")

        if self._restores:
            self._cluster.require("the last restore is over", is_over)
            print(f"  the scenario has asked for {len(self._restores)} restores of the volume")

    def given_up(self) -> set[str]:
        """The writes that the volume need not have any more."""
        tokens = self._witness.volume_tokens()
        return {
            token
            for _, backup, writers in self._restores
            for token in tokens - self._backups[backup]
            if token[:ALLOCATION_PREFIX] in writers
        }
