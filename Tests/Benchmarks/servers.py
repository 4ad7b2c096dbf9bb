"""Three servers of Serai or Nomad with ACLs and mutual TLS on RPC, their clients, and what the servers cost."""

import contextlib
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from agents import BUSYBOX_ROOT, ENVIRONMENT, HOST, ROOT_TOKEN, Agent, quiet_nomad_configuration, remove_agent

RPC_PORTS: list[int] = [5001, 5011, 5021]
ADDRESSES: list[str] = [f"{HOST}:{port}" for port in RPC_PORTS]


def resident_megabytes(agent: Agent) -> float:
    """The resident memory of an agent's own process."""
    return int(re.findall(r"VmRSS:\s+(\d+)", Path(f"/proc/{agent.process.pid}/status").read_text())[0]) / 1024


class Cluster:
    """`running_cluster` creates one."""

    def __init__(self, program: Path, folder: Path) -> None:
        self.program: Path = program
        self.folder: Path = folder
        self.servers: list[Agent] = []
        self.started: list[Agent] = []

    def start(self, role: str, settings: str, log_level: str = "WARN") -> Agent:
        """Starts a `server` or a `client` with more in its block, and does not wait for it."""
        number = len(self.started)
        folder, port = self.folder / str(number), 5000 + 10 * number
        folder.mkdir()
        own = f'client {{ cgroup_parent = "{self.folder.name}-{number}" }}'
        (folder / "own.hcl").write_text(quiet_nomad_configuration(BUSYBOX_ROOT, "raw_exec") if self.program.name == "nomad" else own)
        (folder / "agent.hcl").write_text(f"""
            name      = "{role}-{number}"
            data_dir  = "{folder}/data"
            log_level = "{log_level}"
            ports {{
              http = {port}
              rpc  = {port + 1}
              serf = {port + 2}
            }}
            limits {{
              http_max_conns_per_client = 0
              rpc_max_conns_per_client  = 0
            }}
            acl {{ enabled = true }}
            tls {{
              rpc                    = true
              verify_server_hostname = true
              ca_file                = "{self.folder}/nomad-agent-ca.pem"
              cert_file              = "{self.folder}/global-{role}-nomad.pem"
              key_file               = "{self.folder}/global-{role}-nomad-key.pem"
            }}
            plugin "raw_exec" {{
              config {{ enabled = true }}
            }}
            {role} {{
              enabled = true
              {settings}
            }}
        """)
        with (folder / "log").open("wb") as log:
            process = subprocess.Popen([self.program, "agent", "-config", folder], env=ENVIRONMENT, stdout=log, stderr=log)
        agent = Agent(self.program, folder, process)
        agent.port, agent.headers = port, {"X-Nomad-Token": ROOT_TOKEN}
        self.started.append(agent)
        return agent

    def leader(self) -> Agent:
        """Waits until one of the running servers leads."""
        found: list[Agent] = []

        def leads() -> bool:
            address = self.servers[0].call("GET", "/v1/status/leader")
            found.extend(server for server in self.servers if address.endswith(f":{server.port + 1}"))
            return bool(found)

        self.servers[0].require("a server leads", leads, 60)
        return found[0]

    def log_index(self) -> int:
        """The index of the leader's last log entry."""
        return int(self.leader().call("GET", "/v1/agent/self")["stats"]["raft"]["last_log_index"])

    @contextlib.contextmanager
    def costs(self, figures: dict[str, float]) -> Iterator[None]:
        """Adds what the servers use while the block runs."""
        leader = self.leader()
        subprocess.run(["iptables", "--flush", "OUTPUT"], check=True)
        ports = ",".join(map(str, RPC_PORTS))
        subprocess.run(["iptables", "--append", "OUTPUT", "-p", "tcp", "-m", "multiport", "--ports", ports], check=True)
        began, before = time.monotonic(), {server: server.cpu_seconds() for server in self.servers}
        yield
        seconds = time.monotonic() - began
        followers = [server for server in self.servers if server is not leader]
        for name, servers in (("leader", [leader]), ("busier follower", followers)):
            figures[f"{name}, % of a core"] = max(each.cpu_seconds() - before[each] for each in servers) / seconds * 100
            figures[f"{name}, MB resident"] = max(map(resident_megabytes, servers))
        counted = subprocess.check_output(["iptables", "-nvxL", "OUTPUT", "1"], text=True)
        figures["RPC traffic of all servers, KB/s"] = int(counted.split()[1]) / seconds / 1000

    @contextlib.contextmanager
    def leader_killed(self, figures: dict[str, float], seconds: float) -> Iterator[Agent]:
        """Kills the leader, runs the block, and after `seconds` in all adds what it has done to the nodes."""
        old, index = self.leader(), self.log_index()
        end = time.monotonic() + seconds
        old.process.kill()
        self.servers.remove(old)
        yield old
        time.sleep(max(end - time.monotonic(), 0))
        figures["leader killed: log entries"] = self.log_index() - index
        new = self.leader()
        changed = [node["ID"] for node in new.call("GET", "/v1/nodes") if node["ModifyIndex"] > index]
        missed = [new.call("GET", f"/v1/node/{node}")["LastMissedHeartbeatIndex"] > index for node in changed]
        figures["leader killed: nodes marked down"] = sum(missed)


@contextlib.contextmanager
def running_cluster(program: Path, settings: str = "") -> Iterator[Cluster]:
    """Three servers with a leader. Call `enter_namespaces` first. `settings` go into their `server` blocks."""
    with tempfile.TemporaryDirectory(prefix="serai-bench-") as folder:
        Path(folder).chmod(0o755)
        for words in ("ca create", "cert create -server", "cert create -client"):
            subprocess.run([program, "tls", *words.split()], cwd=folder, check=True, capture_output=True)
        cluster = Cluster(program, Path(folder))
        settings += f"""
            bootstrap_expect = 3
            default_scheduler_config {{ scheduler_algorithm = "spread" }}
            server_join {{
              retry_join     = ["{HOST}:5002"]
              retry_interval = "1s"
            }}
        """
        try:
            cluster.servers = [cluster.start("server", settings) for _ in RPC_PORTS]
            leader = cluster.leader()
            leader.require("ACLs are bootstrapped", lambda: bool(leader.call("PUT", "/v1/acl/bootstrap", {"BootstrapSecret": ROOT_TOKEN})))
            yield cluster
        finally:
            for agent in cluster.started:
                agent.process.kill()
            for agent in cluster.started:
                remove_agent(agent, cluster.folder.name)
