#!/usr/bin/env python3
"""Measures the time from submitting a bridge job until its mapped port answers, on Serai and on Nomad.

Needs root, busybox and, for Nomad, the reference CNI plugins.
"""

import contextlib
import socket
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from agents import HOST, Agent, argument_parser, busybox_job, enter_namespaces, print_table, running_agent

FIRST_PORT: int = 9000
MANY: int = 30


def answers(port: int) -> bool:
    """Whether a web server answers a request on this port of the node."""
    try:
        with socket.create_connection((HOST, port), timeout=0.05) as connection:
            connection.settimeout(5)
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return connection.recv(5) == b"HTTP/"
    except OSError:
        return False


def first_answer(agent: Agent, number: int) -> float:
    """The seconds from sending one job until it answers."""
    job = busybox_job(f"web-{number}", ["httpd", "-f", "-p", "8080", "-h", "/local"], "service")
    port = {"Label": "http", "Value": FIRST_PORT + number, "To": 8080}
    job["TaskGroups"][0]["Networks"] = [{"Mode": "bridge", "ReservedPorts": [port]}]
    # Under Nomad it is the first process of its namespace, which ignores SIGTERM.
    job["TaskGroups"][0]["Tasks"][0]["KillSignal"] = "SIGKILL"
    began = time.perf_counter()
    agent.register(job)
    agent.require(f"{job['ID']} answers", lambda: answers(FIRST_PORT + number), 60, interval=0.0005)
    return time.perf_counter() - began


@contextlib.contextmanager
def bridge_agent(program: Path, plugins: Path) -> Iterator[Agent]:
    """An agent whose bridge and rules are removed afterwards."""
    configuration: str = ""
    if program.name == "nomad":
        configuration = f'client {{ cni_path = "{plugins}" }}'
        # The reference plugins keep their leases and results there.
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/var/lib"], check=True)

    with running_agent(program, configuration) as agent:
        yield agent
    subprocess.run("ip link delete nomad; for t in nat filter; do iptables -t $t -F; iptables -t $t -X; done", shell=True)


def measure(program: Path, plugins: Path, rounds: int) -> dict[str, float]:
    """The figures of one agent. The first job also creates the bridge and the shared chains."""
    times: list[float] = []
    with bridge_agent(program, plugins) as agent:
        for number in range(rounds + 1):
            # Each job meets an idle agent.
            time.sleep(0.3)
            times.append(first_answer(agent, number))

        job = busybox_job("many", ["sleep", "3600"], "service", MANY)
        job["TaskGroups"][0]["Networks"] = [{"Mode": "bridge", "DynamicPorts": [{"Label": "http", "To": 8080}]}]
        began = time.perf_counter()
        agent.register(job)
        agent.wait_for_allocations("many", "Running", MANY)
        many: float = time.perf_counter() - began
    return {
        "`PUT /v1/jobs` until the mapped port answers, ms p50": statistics.median(times[1:]) * 1000,
        "the same for the host's first bridge job, ms": times[0] * 1000,
        f"{MANY} tasks with a mapped port until all run, s": many,
    }


def main() -> None:
    """Measures Serai, then Nomad if it is given."""
    parser = argument_parser(__doc__)
    parser.add_argument("--plugins", type=lambda path: Path(path).resolve(), default=Path("/usr/lib/cni"))
    parser.add_argument("--rounds", type=int, default=15)
    arguments = parser.parse_args()
    enter_namespaces()
    serai = measure(arguments.programs / "serai", arguments.plugins, arguments.rounds)
    print_table(serai, measure(arguments.nomad, arguments.plugins, arguments.rounds) if arguments.nomad else {})


if __name__ == "__main__":
    main()
