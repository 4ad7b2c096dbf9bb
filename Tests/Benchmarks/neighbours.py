#!/usr/bin/env python3
"""Measures a service's p99 latency beside each kind of hog, on Serai and on Nomad with dockerd, and prints a Markdown table.

Each belongs to a namespace of its own. Serai is measured with default namespaces, whose files lie on the host's file system as
Docker's do, and with the limits of docs/operate/teams.md, which enforce a disk's size. Needs root, cc, umoci and skopeo.
"""

import argparse
import contextlib
import socket
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from agents import HOST, Agent, argument_parser, enter_namespaces, figure
from containers import IMAGE, REGISTRY, container_agent, container_job, daemon, running_registry
from pull import run

HOGS: tuple[str, ...] = ("cpu", "memory", "processes", "disk-bytes", "disk-requests", "logs", "connections", "bandwidth")
QUIET: str = "none"
NEIGHBOUR_IMAGE: str = f"{REGISTRY}/neighbour:1"
SERVICE_PORT: int = 8080
SINK_PORT: int = 8081
TRAFFIC_LIMITS: dict[str, int] = {
    "DiskReadMB": 100,
    "DiskWriteMB": 50,
    "DiskReadIOPS": 2000,
    "DiskWriteIOPS": 1000,
    "Connections": 2000,
}
# The column's title and the namespaces' limits, for each choice of --setups.
SETUPS: dict[str, tuple[str, dict[str, Any]]] = {
    "default": ("Serai", {}),
    "strict": ("Serai, strict", {"Isolation": "strict", "TrafficLimits": TRAFFIC_LIMITS}),
    "docker": ("Nomad with Docker", {}),
}
# The byte that asks the service for each kind of work.
REQUESTS: dict[str, bytes] = {"computing": b"c", "synced write": b"w"}
REQUEST_INTERVAL: float = 0.005
WARM_UP_SECONDS: float = 1


@contextlib.contextmanager
def neighbour_program() -> Iterator[Path]:
    """Compiles programs/neighbour.c into a folder of its own, and pushes NEIGHBOUR_IMAGE with it to the running registry."""
    with tempfile.TemporaryDirectory(prefix="neighbour.") as folder:
        program = Path(folder, "root/neighbour")
        program.parent.mkdir()
        run("cc", "-O2", "-static", "-o", str(program), str(Path(__file__).parent / "programs/neighbour.c"))

        image, layer = f"{folder}/oci:1", f"{folder}/layer.tar"
        run("skopeo", "--insecure-policy", "copy", "--src-tls-verify=false", f"docker://{IMAGE}", f"oci:{image}")
        run("tar", "-C", str(program.parent), "-cf", layer, program.name)
        run("umoci", "raw", "add-layer", "--image", image, layer)
        run("skopeo", "--insecure-policy", "copy", "--dest-tls-verify=false", f"oci:{image}", f"docker://{NEIGHBOUR_IMAGE}")
        yield program


def neighbour_job(name: str, namespace: str, arguments: list[object], **config: Any) -> dict[str, Any]:
    """A batch job that runs the program in /local, with the default size of disk and logs."""
    command = {"image": NEIGHBOUR_IMAGE, "command": "/neighbour", "args": list(map(str, arguments)), "work_dir": "/local"}
    job = container_job(name, command | config) | {"Namespace": namespace}

    group = job["TaskGroups"][0]
    group["Tasks"][0]["Resources"] = {"CPU": 500, "MemoryMB": 256}
    del group["EphemeralDisk"], group["Tasks"][0]["LogConfig"]
    return job


def allocation(agent: Agent, job: dict[str, Any]) -> dict[str, Any]:
    """The job's one allocation; empty before it is placed."""
    found = agent.call("GET", f"/v1/job/{job['ID']}/allocations?namespace={job['Namespace']}")
    return found[0] if found else {}


def wait_for(agent: Agent, job: dict[str, Any], *statuses: str) -> None:
    """Waits until the job's allocation has left the statuses before these, and fails unless it has one of them."""
    passing = {None, "pending", "running"} - set(statuses)
    agent.require(f"{job['ID']} is {statuses[0]}", lambda: allocation(agent, job).get("ClientStatus") not in passing)

    found = allocation(agent, job)
    if found["ClientStatus"] not in statuses:
        events = [event["DisplayMessage"] for event in found["TaskStates"]["task"]["Events"]]
        raise RuntimeError(f"{job['ID']} is {found['ClientStatus']}: {events}")


def stop(agent: Agent, job: dict[str, Any]) -> None:
    """Stops a job that must still run, and waits for its end."""
    wait_for(agent, job, "running")
    agent.call("DELETE", f"/v1/job/{job['ID']}?namespace={job['Namespace']}")
    wait_for(agent, job, "complete", "failed")


def p99(request: bytes, seconds: float) -> float:
    """The 99th percentile of the service's latency, in milliseconds."""
    latencies: list[float] = []
    with socket.create_connection((HOST, SERVICE_PORT), timeout=120) as service:
        service.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        end = time.perf_counter() + seconds
        while (began := time.perf_counter()) < end:
            service.sendall(request)
            if service.recv(1) != request:
                raise ConnectionError("the service has ended")
            latency = time.perf_counter() - began

            # A stall also delays the requests that callers would have sent meanwhile (coordinated omission).
            missed = int(latency / REQUEST_INTERVAL)
            latencies += [latency - number * REQUEST_INTERVAL for number in range(max(missed, 1))]
            time.sleep(max(REQUEST_INTERVAL - latency, 0))
    return sorted(latencies)[len(latencies) * 99 // 100] * 1000


def measure(program: Path, limits: dict[str, Any], options: argparse.Namespace) -> dict[str, list[float]]:
    """For each hog, and for none, the median over the rounds of the p99 of each kind of request on one orchestrator."""
    with container_agent(program, options.peers) as agent:
        for namespace in ("pay", "shop"):
            agent.call("PUT", f"/v1/namespace/{namespace}", {"Name": namespace} | limits)

        service = neighbour_job("service", "pay", ["serve", SERVICE_PORT], ports=["service"])
        service["TaskGroups"][0]["Networks"] = [{"ReservedPorts": [{"Label": "service", "Value": SERVICE_PORT}]}]
        if options.own_core:
            service["TaskGroups"][0]["Tasks"][0]["Resources"] |= {"CPU": 0, "Cores": 1}
        agent.register(service)
        wait_for(agent, service, "running")

        def latencies() -> list[float]:
            time.sleep(WARM_UP_SECONDS)
            return [p99(request, options.seconds) for request in REQUESTS.values()]

        # Each round has every hog, so that a slow minute of the host spoils only one figure of each.
        figures: dict[str, list[list[float]]] = {kind: [] for kind in (QUIET, *options.hogs)}
        for number in range(1, options.rounds + 1):
            figures[QUIET].append(latencies())
            for kind in options.hogs:
                print(f"{program.name}: round {number}, {kind}", file=sys.stderr)
                longest = int(len(REQUESTS) * options.seconds) + 60
                hog = neighbour_job(f"{kind}-{number}", "shop", ["hog", kind, longest, HOST, SINK_PORT])
                agent.register(hog)
                wait_for(agent, hog, "running")
                figures[kind].append(latencies())
                stop(agent, hog)

        stop(agent, service)
        return {kind: [statistics.median(column) for column in zip(*rows, strict=True)] for kind, rows in figures.items()}


def print_latencies(results: dict[str, dict[str, list[float]]]) -> None:
    """Prints each p99, and how many times its quiet value that is."""
    columns = [f"{name}, {request}" for name in results for request in REQUESTS]
    print(f"cgroup v{2 if Path('/sys/fs/cgroup/cgroup.controllers').exists() else 1}\n")
    print(f"| hog | {' | '.join(columns)} |\n|---|{'---|' * len(columns)}")

    for kind in next(iter(results.values())):
        pairs = [pair for each in results.values() for pair in zip(each[kind], each[QUIET], strict=True)]
        cells = [f"{figure(value)} ms ({value / quiet:.1f} ×)" for value, quiet in pairs]
        print(f"| {kind} | {' | '.join(cells)} |")


def main() -> None:
    """Measures each setup in turn."""
    parser = argument_parser(__doc__)
    parser.add_argument("--peers", type=lambda path: Path(path).resolve(), required=True, help="unpacked docker packages")
    parser.add_argument("--seconds", type=float, default=3, help="for each round, hog and kind of request")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--hogs", nargs="+", choices=HOGS, default=list(HOGS))
    parser.add_argument("--setups", nargs="+", choices=SETUPS, default=list(SETUPS))
    parser.add_argument("--own-core", action="store_true", help="the service reserves a core instead of a share")
    arguments = parser.parse_args()
    if "docker" in arguments.setups and not arguments.nomad:
        parser.error("the setup docker needs --nomad: give it, or --setups default strict")
    enter_namespaces()

    results: dict[str, dict[str, list[float]]] = {}
    with running_registry(arguments.peers), neighbour_program() as program:
        with daemon([program, "sink", str(SINK_PORT)], program.parent):
            for setup in arguments.setups:
                title, limits = SETUPS[setup]
                orchestrator = arguments.nomad if setup == "docker" else arguments.programs / "serai"
                results[title] = measure(orchestrator, limits, arguments)
    print_latencies(results)


if __name__ == "__main__":
    main()
