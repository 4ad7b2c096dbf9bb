"""Three servers and their nodes."""

import contextlib
import json
import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from agents import APIError, quiet_nomad_configuration, wait_until
from api import API, FAILURES
from configuration import node_configuration, server_configuration, with_real_times
from history import Record
from machine import RPC_PORT, Machine, create_bridge

SERVERS: int = 3
VARIABLE: str = "nomad/jobs"
# Only a cluster that is stuck takes this long, however slow the host is.
PATIENCE_SECONDS: int = 180
SECONDS_PER_UNIT: dict[str, float] = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6, "us": 1e-6, "ns": 1e-9}


def set_value(api: API, value: int) -> None:
    """Sets the variable that templates read."""
    api.put(f"var/{VARIABLE}", {"Path": VARIABLE, "Items": {"value": str(value)}})


class Cluster:
    """It lasts as long as the round's namespaces."""

    def __init__(self, shape: Record, program: Path, is_nomad: bool, folder: Path) -> None:
        self.shape: Record = with_real_times(shape, is_nomad)
        self.is_nomad: bool = is_nomad
        self.servers: list[Machine] = [Machine(f"server{n}", 1 + n, program, folder) for n in range(SERVERS)]
        self.nodes: list[Machine] = [Machine(f"node{n}", 10 + n, program, folder) for n in range(shape["Nodes"])]
        self._disks: Path = folder / "disks"
        self.volume: str | None = None
        self._last_leader: Machine | None = None

    def start(self, steps: list[Record]) -> None:
        """Returns when the cluster is ready for these steps."""
        # In memory, a sync does not wait for what other tests write. The size only keeps disks from being scarce.
        self._disks.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200g,mode=755", "tmpfs", self._disks], check=True)
        create_bridge()
        for step in steps:
            if step["Action"] == "stepClock":
                for machine in self.machines_of(step):
                    machine.use_fake_clock()

        for server in self.servers:
            self._configure(server, server_configuration(server, self.servers, self.shape))
        client_token = self._start_servers()
        self.require("the servers are ready", self._prepare_servers)

        late = {step["Node"] for step in steps if step["Action"] == "join"}
        for number, node in enumerate(self.nodes):
            node.volume.mkdir()
            (node.volume / "marker").touch()
            self._configure(node, node_configuration(node, number, self.servers, self.shape))
            if client_token:
                node.setup("join", client_token)
            if number not in late:
                node.power_on()
        self.require("the nodes are ready", lambda: all(self._is_ready(node) for node in self.nodes if node.is_running))
        if not self.is_nomad:
            self._create_volume()

    def machines_of(self, step: Record) -> list[Machine]:
        """The step's node, or else all servers."""
        return self.servers if step.get("Node") is None else [self.nodes[step["Node"]]]

    def leader(self) -> Machine:
        """The running server that calls itself the leader. Raises APIError if there is none."""
        for server in sorted(self.servers, key=lambda server: server is not self._last_leader):
            with contextlib.suppress(*FAILURES):
                if server.is_running and server.api.get("status/leader?stale") == f"{server.address}:{RPC_PORT}":
                    self._last_leader = server
                    return server
        raise APIError("no server is the leader")

    def registration(self, node: Machine) -> Record:
        """A node's entry in the leader's list. Raises APIError if there is none."""
        entries: list[Record] = self.leader().api.get("nodes")
        for entry in entries:
            if entry["Name"] == node.name:
                return entry
        raise APIError(f"{node.name} is not registered")

    def wait_until_back(self, machines: list[Machine]) -> None:
        """Waits until each server among them knows a leader, and each node has had a heartbeat answered."""
        since = time.monotonic()
        names = ", ".join(machine.name for machine in machines)
        self.require(f"the cluster has {names} back", lambda: all(self._is_back(each, since) for each in machines))

    def require(self, what: str, condition: Callable[[], object]) -> None:
        """Waits for a condition. A request that fails counts as false."""

        def holds() -> bool:
            self.check_agents()
            return bool(condition())

        # The last attempt lets the failure of a request through, which says more than a timeout.
        if not wait_until(holds, PATIENCE_SECONDS, interval=0.25) and not holds():
            raise TimeoutError(f"waited {PATIENCE_SECONDS} s until {what}")

    def request(self, method: str, path: str, body: bytes | None = None) -> bytes:
        """Repeats the request until it succeeds, because a busy host can cause an election at any time."""
        answers: list[bytes] = []

        def is_answered() -> bool:
            answers.append(API(self.leader().address, PATIENCE_SECONDS).send(method, path, body))
            return True

        self.require(f"{method} {path} succeeds", is_answered)
        return answers[0]

    def submit(self, jobspec: str, namespace: str = "default") -> None:
        job = json.loads(self.request("PUT", "jobs/parse", json.dumps({"JobHCL": jobspec}).encode()))
        self.request("PUT", "jobs", json.dumps({"Job": job | {"Namespace": namespace}}).encode())

    def check_agents(self) -> None:
        for machine in self.servers + self.nodes:
            machine.check_agent()

    def _configure(self, machine: Machine, text: str) -> None:
        machine.configuration.mkdir()
        (machine.configuration / "agent.hcl").write_text(text)
        if self.is_nomad:
            (machine.configuration / "quiet.hcl").write_text(quiet_nomad_configuration({}, "raw_exec"))

    def _start_servers(self) -> str | None:
        """Serai's cluster is closed, so its machines join by token. Returns the token for the nodes."""
        if self.is_nomad:
            for server in self.servers:
                server.power_on()
            return None

        first, *others = self.servers
        tokens = first.setup("found")
        first.power_on()
        for server, token in zip(others, tokens):
            server.setup("join", token)
            server.power_on()

        def signs_in() -> bool:
            API.token = first.create_management_token() or ""
            return bool(API.token)

        self.require("the operator has a token", signs_in)
        # A clock may be stepped past any expiry.
        return first.setup("token", "-client", "-ttl=0")[0]

    def _prepare_servers(self) -> bool:
        api = self.leader().api
        set_value(api, 0)
        if quota := self.shape["Quota"]:
            api.put("quota", {"Name": "tour", "Limits": [{"Region": "global", "RegionLimit": {"CPU": quota}}]})
            api.put("namespace/default", {"Name": "default", "Quota": "tour"})

        voters = [server for server in api.get("operator/raft/configuration")["Servers"] if server["Voter"]]
        return len(voters) == SERVERS

    def _create_volume(self) -> None:
        """Every task looks for the marker, so a volume that has lost its data fails the round."""
        capability = {"AccessMode": "single-node-multi-writer", "AttachmentMode": "file-system"}
        wanted = {"Name": "movable", "PluginID": "mkdir", "RequestedCapabilities": [capability]}
        wanted["NodeID"] = self.registration(self.nodes[0])["ID"]

        volume = API(self.leader().address, PATIENCE_SECONDS).put("volume/host/create", {"Volume": wanted})["Volume"]
        (self.nodes[0].disk / "host_volumes" / volume["ID"] / "marker").touch()
        self.volume = volume["ID"]

    def _is_ready(self, node: Machine) -> bool:
        return bool(self.registration(node)["Status"] == "ready")

    def _is_back(self, machine: Machine, since: float) -> bool:
        if machine in self.servers:
            return bool(machine.api.get("status/leader?stale") == f"{self.leader().address}:{RPC_PORT}")

        elapsed = time.monotonic() - since
        age = machine.api.get("agent/self")["stats"]["client"]["last_heartbeat"]
        return bool(age) and _seconds(age) < elapsed and self._is_ready(machine)


def _seconds(duration: str) -> float:
    """Parses a duration such as 1m2.5s."""
    return sum(float(number) * SECONDS_PER_UNIT[unit] for number, unit in re.findall(r"([\d.]+)([^\d.]+)", duration))
