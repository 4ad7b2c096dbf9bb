"""Moves, backs up and restores the dynamic volume after the scenario, and checks that it has lost no write."""

import itertools
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from agents import wait_until
from api import API
from cluster import Cluster
from commands import TIMEOUT_SECONDS
from history import Record
from machine import Machine
from witness import Witness

# A scenario may leave the volume unavailable for good: on a destroyed node, for example.
AVAILABILITY_SECONDS: int = 30

# The scenario's jobs may be unable to move, so the last move has a service of its own. Views need its revision.
WRITER: str = """
    job "writer" {
      constraint {
        attribute = "${node.unique.name}"
        operator  = "!="
        value     = "0"
      }
      group "app" {
        update { max_parallel = 0 }
        network {
          port "http" {}
        }
        volume "data" {
          type   = "host"
          source = "movable"
        }
        task "main" {
          driver = "raw_exec"
          config {
            command = "PROGRAM"
            args    = ["main"]
          }
          volume_mount {
            volume      = "data"
            destination = "volume"
          }
          env {
            KIND    = "service"
            RELEASE = "0"
            VOLUME  = "movable"
          }
        }
      }
    }
"""


@dataclass
class Backup:
    """Its ID, the node that has it, and the volume's writes before it began and after it was listed."""

    id: str
    node: str
    at_least: set[str]
    at_most: set[str]


class Volume:
    """Its methods raise if the volume, or a write to it, is lost."""

    def __init__(self, cluster: Cluster, witness: Witness, given_up: set[str]) -> None:
        self._cluster: Cluster = cluster
        self._witness: Witness = witness
        self._path: str = f"volume/host/{cluster.volume}"
        self._backup: Backup | None = None
        # The writes that restores have taken back.
        self._given_up: set[str] = given_up

        by_name = {machine.name: machine for machine in cluster.nodes}
        self._machines: dict[str, Machine] = {node["ID"]: by_name[node["Name"]] for node in json.loads(cluster.request("GET", "nodes"))}

    def move_and_restore(self, program: Path) -> bool:
        """Restores a snapshot from before a move, so that the servers have to find the volume. Returns False if it is unavailable."""
        nodes = [node for node, machine in self._machines.items() if machine.is_running]
        self._clear(nodes)
        if not wait_until(lambda: self._settled_node() in nodes, AVAILABILITY_SECONDS):
            return False

        source = self._record()["NodeID"]
        self._cluster.submit(WRITER.replace("PROGRAM", str(program)))
        self._require_writer(source, other_than=set())
        snapshot = self._cluster.request("GET", "operator/snapshot")

        # A node may be taken for down, or still have a copy from a move that a restore has cut short.
        targets = itertools.cycle(node for node in nodes if node != source)
        self._cluster.require("the volume has moved", lambda: self._move(source, next(targets)))
        target = self._record()["NodeID"]
        forgotten = self._require_writer(target, other_than=set())

        self._cluster.request("PUT", "operator/snapshot", snapshot)
        self._cluster.require("the restored servers have found the volume", lambda: self._settled_node() == target)
        self._require_writer(target, other_than=forgotten)
        return True

    def write(self) -> None:
        """Replaces the writer, which writes when it ends and when it starts."""
        tokens = self._witness.volume_tokens()
        node = self._record()["NodeID"]
        earlier = self._require_writer(node, other_than=set())
        for allocation in earlier:
            self._cluster.request("PUT", f"allocation/{allocation}/stop")
        self._require_writer(node, other_than=earlier)
        self._cluster.require("the writer has written", lambda: self._witness.volume_tokens() - tokens)

    def back_up(self, meanwhile: Callable[[], None]) -> None:
        """Begins again until a new backup is listed."""
        before = self._kept_tokens()
        # After a move or a restore the servers begin a backup of their own, which may be older.
        begun: set[str] = set()

        def new_backups() -> list[Record]:
            record = self._record()
            found = [backup for backup in record.get("Backups") or [] if backup["ID"] in begun]
            if not found and not record.get("Transfer"):
                begun.add(self._api().put(f"{self._path}/backup")["Volume"]["Transfer"]["ID"])
            return found

        wait_until(lambda: bool(new_backups() or begun), AVAILABILITY_SECONDS)
        meanwhile()
        self._cluster.require("the volume has a new backup", new_backups)
        made = new_backups()[-1]
        self._backup = Backup(made["ID"], made["NodeID"], before, self._journal(self._machines[self._record()["NodeID"]]))

    def restore(self, meanwhile: Callable[[], None]) -> None:
        """Restores the last backup on the node that has it, as after the loss of the volume's node. Later writes are given up."""
        backup = self._backup
        assert backup, "a backup comes first"
        earlier = self._witness.allocations("writer", self._cluster.nodes.index(self._machines[backup.node]))
        source = self._machines[self._record()["NodeID"]]
        later = self._journal(source) - backup.at_most

        self._cluster.request("PUT", f"volumes/restore?volume=movable&backup_id={backup.id}&node_id={backup.node}")
        meanwhile()
        self._cluster.require("the volume is restored", lambda: self._settled_node() == backup.node)
        self._require_writer(backup.node, other_than=earlier)

        journal = self._journal(self._machines[backup.node])
        if backup.at_least - journal or later & journal:
            raise RuntimeError(f"the restored volume lacks {backup.at_least - journal} and has {later & journal}: {self._record()}")
        # In this order, or a write between the two readings would be given up.
        tokens = self._witness.volume_tokens()
        self._given_up = tokens - self._journal(self._machines[backup.node])

    def check_writes(self) -> int:
        """Returns how many writes the tasks have reported."""
        tokens = self._kept_tokens()
        record = self._record()

        # The servers vouch for no copy of an unavailable volume, but one node must still have all of it.
        holders = [self._machines[record["NodeID"]]] if record["State"] == "ready" else self._cluster.nodes
        lost = min((tokens - self._journal(holder) for holder in holders), key=len)
        if lost:
            raise RuntimeError(f"the volume has lost the writes {sorted(lost)}: {record}")
        return len(tokens)

    def _kept_tokens(self) -> set[str]:
        return self._witness.volume_tokens() - self._given_up

    def _clear(self, nodes: list[str]) -> None:
        """Takes back what the scenario has done to jobs and nodes."""
        for job in json.loads(self._cluster.request("GET", "jobs")):
            self._cluster.request("DELETE", f"job/{job['ID']}?purge=true")
        for node in nodes:
            self._cluster.request("PUT", f"node/{node}/drain", b'{"DrainSpec": null, "MarkEligible": true}')

    def _move(self, source: str, target: str) -> bool:
        """Begins a move if the volume rests on its source. Returns whether it rests on another node."""
        node = self._settled_node()
        if node == source:
            self._api().put(f"{self._path}/move?node_id={target}")
        return node not in (None, source)

    def _require_writer(self, node: str, other_than: set[str]) -> set[str]:
        """Returns the allocations of the writer that run on the node."""
        number = self._cluster.nodes.index(self._machines[node])
        self._cluster.require(f"a new writer runs on node {number}", lambda: self._witness.allocations("writer", number) - other_than)
        return self._witness.allocations("writer", number)

    def _settled_node(self) -> str | None:
        record = self._record()
        return record["NodeID"] if record["State"] == "ready" and not record.get("Move") else None

    def _journal(self, node: Machine) -> set[str]:
        path = node.disk / "host_volumes" / str(self._cluster.volume) / "journal"
        return set(path.read_text().split()) if path.exists() else set()

    def _record(self) -> Record:
        return json.loads(self._cluster.request("GET", self._path))

    def _api(self) -> API:
        return API(self._cluster.leader().address, TIMEOUT_SECONDS)
