#!/usr/bin/env python3
"""Measures the freeze of a backup and the time of a restore, with PostgreSQL under pgbench on one of two nodes.

Needs root, PostgreSQL, and about ten times the database's size on disk.
"""

import re
import subprocess
import time
from pathlib import Path

from agents import ENVIRONMENT, HOST, ROOT_TOKEN, argument_parser, enter_namespaces, print_table, timed
from servers import RPC_PORTS, Cluster, running_cluster

POSTGRES: Path = max(Path("/usr/lib/postgresql").glob("*/bin"))
TRANSACTIONS_PER_SECOND: int = 500
SECONDS_BETWEEN_BACKUPS: int = 10

VOLUME: str = 'type = "host"\nname = "data"\nplugin_id = "mkdir"\nparameters { mode = "0777" }\n'
JOB: str = """
    job "db" {
      group "db" {
        volume "data" {
          type   = "host"
          source = "data"
        }
        task "db" {
          driver      = "exec"
          kill_signal = "SIGINT"
          config {
            command = "/bin/sh"
            args    = ["-c", "cd %s; [ -e /data/main ] || ./initdb -U postgres -A trust /data/main; exec ./postgres -D /data/main -k ''"]
          }
          volume_mount {
            volume      = "data"
            destination = "/data"
          }
          resources { memory = 4000 }
        }
      }
    }
"""


def measure(cluster: Cluster, scale: int) -> dict[str, float]:
    """Backs up three times, restores on the volume's node, and restores after the loss of that node."""
    leader = cluster.leader()
    settings = f'network_interface = "eth0"\nservers = ["{HOST}:{RPC_PORTS[0]}"]'
    clients = {f"client-{len(cluster.started)}": cluster.start("client", settings, "INFO") for _ in range(2)}
    environment = ENVIRONMENT | {"NOMAD_ADDR": f"http://127.0.0.1:{leader.port}", "NOMAD_TOKEN": ROOT_TOKEN}
    environment |= {"PGHOST": "127.0.0.1", "PGUSER": "postgres"}

    def run(*command: str | Path, text: str = "", check: bool = True) -> bool:
        return subprocess.run(command, input=text, text=True, env=environment, stdout=subprocess.DEVNULL, check=check).returncode == 0

    def nodes(status: str) -> int:
        return sum(node["Status"] == status for node in leader.call("GET", "/v1/nodes"))

    def wait_for_database() -> None:
        leader.require("PostgreSQL answers", lambda: run(POSTGRES / "pg_isready", check=False), interval=0.1)

    def restore(where: str) -> None:
        command = timed(lambda: run(cluster.program, "volume", "restore", "data"))
        figures[f"restore {where}: the command, s"] = command
        figures[f"restore {where}: until PostgreSQL answers, s"] = command + timed(wait_for_database)

    leader.require("both nodes are ready", lambda: nodes("ready") == len(clients))
    run(cluster.program, "volume", "create", "-", text=VOLUME)
    run(cluster.program, "job", "run", "-detach", "-", text=JOB % POSTGRES)
    wait_for_database()
    run(POSTGRES / "pgbench", "--initialize", "--quiet", f"--scale={scale}")
    run(POSTGRES / "psql", "--command=checkpoint")

    volume = leader.call("GET", "/v1/volumes?type=host")[0]
    source = clients[leader.call("GET", f"/v1/node/{volume['NodeID']}")["Name"]]
    pgbench = [POSTGRES / "pgbench", "--no-vacuum", "--client=2", f"--rate={TRANSACTIONS_PER_SECOND}", "--time=3600"]
    load = subprocess.Popen(pgbench, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    figures: dict[str, float] = {}
    for number in (1, 2, 3):
        time.sleep(SECONDS_BETWEEN_BACKUPS)
        figures[f"backup {number}: the command, s"] = timed(lambda: run(cluster.program, "volume", "backup", "data"))
        figures[f"backup {number}: frozen, ms"] = int(re.findall(r"frozen_ms=(\d+)", (source.folder / "log").read_text())[-1])
    figures["a backup with its WAL, MB"] = leader.call("GET", f"/v1/volume/host/{volume['ID']}")["Backups"][-1]["SizeBytes"] / 1e6

    restore("on the volume's node")
    load.wait()

    # The agent goes first, or it would start the database again. Only this script's processes are visible.
    source.process.kill()
    for entry in Path("/proc").glob("[0-9]*/comm"):
        if entry.exists() and entry.read_text() == "postgres\n":
            run("busybox", "kill", "-KILL", entry.parent.name, check=False)
    leader.require("the node is down", lambda: nodes("down") == 1, interval=0.5)
    restore("after the node's loss")
    leader.stop_jobs()
    return figures


def main() -> None:
    """Measures Serai, which has no peer here."""
    parser = argument_parser(__doc__)
    parser.add_argument("--scale", type=int, default=137, help="of pgbench; each unit is 15 MB")
    arguments = parser.parse_args()
    enter_namespaces()
    with running_cluster(arguments.programs / "serai") as cluster:
        print_table(measure(cluster, arguments.scale), {})


if __name__ == "__main__":
    main()
