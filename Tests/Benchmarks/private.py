#!/usr/bin/env python3
"""Measures what `private = true` and `uses` add to a round trip and to an allocation's memory, on one node.

Needs root, busybox and a C compiler.
"""

import re
import shutil
import statistics
import subprocess
from pathlib import Path
from typing import Any

from agents import Agent, argument_parser, busybox_job, enter_namespaces, print_table, running_agent

PRIVATE_PORT: int = 9000
# The same server on a port that is not private, which the caller reaches over the bridge.
PLAIN_PORT: int = 9001


def start(agent: Agent, job: dict[str, Any], load: Path) -> dict[str, Any]:
    """Runs a job, copies the load generator into its allocation, and returns the allocation."""
    agent.register(job)
    agent.wait_for_allocations(job["ID"], "Running", 1)
    identifier = agent.call("GET", f"/v1/job/{job['ID']}/allocations")[0]["ID"]
    shared = agent.folder / "data/alloc" / identifier / "alloc"
    shutil.copy(load, shared / "partial")
    (shared / "partial").rename(shared / "load")
    return agent.call("GET", f"/v1/allocation/{identifier}")


def proxy_megabytes(field: str) -> float:
    """The mean of a field of the proxies' smaps_rollup."""
    proxies = [entry for entry in Path("/proc").glob("[0-9]*") if (entry / "comm").read_text() == "serai-proxy\n"]
    texts = [(entry / "smaps_rollup").read_text() for entry in proxies]
    return statistics.mean(int(re.findall(rf"^{field}: +(\d+)", text, re.M)[0]) for text in texts) / 1024


def measure(agent: Agent, rounds: int) -> dict[str, float]:
    """The figures of a job that calls another."""
    load = agent.folder / "load"
    subprocess.run(["cc", "-O2", "-pthread", "-o", load, Path(__file__).with_name("proxy_load.c")], check=True)

    serve = f"until [ -e /alloc/load ]; do sleep 0.1; done; /alloc/load serve {PLAIN_PORT} & /alloc/load serve {PRIVATE_PORT}"
    server = busybox_job("echo", ["sh", "-c", f"export PEER=0.0.0.0; {serve}"], "service")
    server["TaskGroups"][0]["Services"] = [{"Name": "echo", "PortLabel": str(PRIVATE_PORT), "Private": True}]
    caller = busybox_job("caller", ["sleep", "3600"], "service")
    caller["TaskGroups"][0]["Uses"] = ["echo"]
    address = start(agent, server, load)["NetworkStatus"]["Address"]
    inside = [agent.program, "alloc", "exec", "-i=false", "-t=false", "-task", "task", start(agent, caller, load)["ID"]]

    def round_trip(host: str, port: int) -> float | None:
        script = f"PEER=$(getent ahostsv4 {host} | awk '{{ print $1; exit }}') /alloc/load echo {port} 1"
        result = subprocess.run([*inside, "/bin/sh", "-c", script], capture_output=True, timeout=120, check=False)
        return statistics.median(map(float, result.stdout.split())) if result.returncode == 0 else None

    agent.require("the private service answers", lambda: round_trip("echo", PRIVATE_PORT) is not None, 60)
    added = [round_trip("echo", PRIVATE_PORT) - round_trip(address, PLAIN_PORT) for _ in range(rounds)]
    return {
        "added to a round trip, median µs": statistics.median(added),
        "an allocation's proxy, MB PSS": proxy_megabytes("Pss"),
        "of that not backed by a file, MB": proxy_megabytes("Pss_Anon"),
    }


def main() -> None:
    """Measures Serai, which has no peer here."""
    parser = argument_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    enter_namespaces()
    with running_agent(arguments.programs / "serai") as agent:
        print_table(measure(agent, arguments.rounds), {})


if __name__ == "__main__":
    main()
