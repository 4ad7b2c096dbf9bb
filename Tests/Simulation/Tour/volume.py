"""Ends a round with a move of the dynamic volume, restores of the servers and of the volume, and checks that the volume has lost no write."""

import itertools
import json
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


class Volume:
    """Its methods raise if the volume, or a write to it, is lost."""

    def __init__(self, cluster: Cluster, witness: Witness) -> None:
        self._cluster: Cluster = cluster
        self._witness: Witness = witness
        self._path: str = f"volume/host/{cluster.volume}"

        by_name = {machine.name: machine for machine in cluster.nodes}
        self._machines: dict[str, Machine] = {node["ID"]: by_name[node["Name"]] for node in json.loads(self._request("GET", "nodes"))}

    def move_and_restore(self, program: Path) -> bool:
        """Restores a snapshot from before a move, so that the servers have to find the volume. Returns False if it is unavailable."""
        nodes = [node for node, machine in self._machines.items() if machine.is_running]
        self._clear(nodes)
        if not wait_until(lambda: self._settled_node() in nodes, AVAILABILITY_SECONDS):
            return False

        source = self._record()["NodeID"]
        job = json.loads(self._request("PUT", "jobs/parse", json.dumps({"JobHCL": WRITER.replace("PROGRAM", str(program))}).encode()))
        self._request("PUT", "jobs", json.dumps({"Job": job}).encode())
        self._require_writer(source, other_than=set())
        snapshot = self._request("GET", "operator/snapshot")

        # A node may be taken for down, or still have a copy from a move that a restore has cut short.
        targets = itertools.cycle(node for node in nodes if node != source)
        self._cluster.require("the volume has moved", lambda: self._move(source, next(targets)))
        target = self._record()["NodeID"]
        forgotten = self._require_writer(target, other_than=set())

        self._request("PUT", "operator/snapshot", snapshot)
        self._cluster.require("the restored servers have found the volume", lambda: self._settled_node() == target)
        self._require_writer(target, other_than=forgotten)
        return True

    def back_up_and_restore(self) -> None:
        """Restores a backup on the node that has it, as after the loss of the volume's node. Later writes are given up."""
        tokens = self._witness.volume_tokens()
        self._cluster.require("the volume has a backup", self._back_up)
        holder = self._record()["Backups"][-1]["NodeID"]
        earlier = self._witness.allocations("writer", self._cluster.nodes.index(self._machines[holder]))

        self._request("PUT", f"volumes/restore?volume=movable&node_id={holder}")
        self._cluster.require("the volume is restored", lambda: self._settled_node() == holder)
        self._require_writer(holder, other_than=earlier)
        if lost := tokens - self._journal(self._machines[holder]):
            raise RuntimeError(f"the backup lacks the writes {sorted(lost)}: {self._record()}")

    def _back_up(self) -> bool:
        """Begins a backup unless there is one. Returns whether it is complete."""
        record = self._record()
        if not record.get("Backups") and not record.get("Transfer"):
            self._api().put(f"{self._path}/backup")
        return bool(record.get("Backups"))

    def check_writes(self) -> int:
        """Returns how many writes the tasks have reported."""
        tokens = self._witness.volume_tokens()
        record = self._record()

        # The servers vouch for no copy of an unavailable volume, but one node must still have all of it.
        holders = [self._machines[record["NodeID"]]] if record["State"] == "ready" else self._cluster.nodes
        lost = min((tokens - self._journal(holder) for holder in holders), key=len)
        if lost:
            raise RuntimeError(f"the volume has lost the writes {sorted(lost)}: {record}")
        return len(tokens)

    def _clear(self, nodes: list[str]) -> None:
        """Takes back what the scenario has done to jobs and nodes."""
        for job in json.loads(self._request("GET", "jobs")):
            self._request("DELETE", f"job/{job['ID']}?purge=true")
        for node in nodes:
            self._request("PUT", f"node/{node}/drain", b'{"DrainSpec": null, "MarkEligible": true}')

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
        return json.loads(self._request("GET", self._path))

    def _request(self, method: str, path: str, body: bytes | None = None) -> bytes:
        """Repeats the request until it succeeds, because a busy host can cause an election at any time."""
        answers: list[bytes] = []

        def is_answered() -> bool:
            answers.append(self._api().send(method, path, body))
            return True

        self._cluster.require(f"{method} {path} succeeds", is_answered)
        return answers[0]

    def _api(self) -> API:
        return API(self._cluster.leader().address, TIMEOUT_SECONDS)
