#!/usr/bin/env python3
"""Does the same work through the same API on one agent of Serai and one of Nomad, and prints a Markdown table.

Needs root and /bin/busybox. Each agent is server and client, and syncs its log to the disk of TMPDIR.
"""

import contextlib
import http.client
import json
import os
import select
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from agents import PORT, Agent, APIError, argument_parser, busybox_job, enter_namespaces, print_table, running_agent, timed

Figures = dict[str, float]

TASKS: int = 100
IDLE_SECONDS: int = 30
BATCH_TASKS: int = 200
JOBS: int = 2000
CONNECTIONS: int = 16


def settle(agent: Agent) -> None:
    """Waits until the agent has used less than 5 % of a core for half a second, or for ten seconds at most."""
    for _ in range(20):
        before = agent.cpu_seconds()
        time.sleep(0.5)
        if agent.cpu_seconds() - before < 0.025:
            return


def idle(agent: Agent) -> Figures:
    """The memory of an agent without jobs."""
    time.sleep(2)
    early: float = agent.pss_megabytes()
    time.sleep(IDLE_SECONDS)
    return {
        "server and client 2 s after their start, MB PSS": early,
        f"after {IDLE_SECONDS} idle seconds more, MB PSS": agent.pss_megabytes(),
        "of which anonymous (not the program's file), MB": agent.pss_megabytes("Pss_Anon"),
    }


def command(agent: Agent) -> Figures:
    """One command, from the start of its process to its end."""
    arguments = [agent.program, "node", "status"]
    times = [timed(lambda: subprocess.run(arguments, check=True, stdout=subprocess.DEVNULL)) for _ in range(31)]
    return {"`node status`, whole process, ms p50": statistics.median(times) * 1000}


def start(agent: Agent) -> Figures:
    """The time from sending a job until its task connects to this script, on an otherwise idle agent."""
    times: list[float] = []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        for number in range(15):
            job = busybox_job(f"start-{number}", ["nc", "127.0.0.1", str(listener.getsockname()[1])])
            body = json.dumps({"Job": job})
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)) as connection:
                connection.connect()
                time.sleep(0.2)
                began = time.perf_counter()
                connection.request("PUT", "/v1/jobs", body.encode(), agent.headers)
                task, _ = listener.accept()
                times.append(time.perf_counter() - began)
                task.close()
                connection.getresponse().read()
            agent.wait_for_allocations(job["ID"], "Complete", 1)
    return {"`PUT /v1/jobs` until the exec task runs, ms p50": statistics.median(times) * 1000}


def start_many(agent: Agent) -> float:
    """The seconds until TASKS tasks run that are started at once."""
    began = time.perf_counter()
    agent.register(busybox_job("density", ["sleep", "3600"], "service", TASKS))
    agent.wait_for_allocations("density", "Running", TASKS)
    return time.perf_counter() - began


def burst(agent: Agent) -> Figures:
    """The first figure of `density`, without its waits."""
    took = start_many(agent)
    agent.stop_jobs()
    return {f"{TASKS} exec tasks until all run, s": took}


def density(agent: Agent) -> Figures:
    """Starts many tasks at once, then measures what the agent and its helpers hold for them."""
    before = agent.pss_megabytes()
    took = start_many(agent)
    settle(agent)
    kilobytes = (agent.pss_megabytes() - before) * 1024 / TASKS
    agent.require("it is deployed", lambda: agent.call("GET", "/v1/job/density/deployment")["Status"] == "successful", interval=1)
    settle(agent)
    cpu = agent.cpu_seconds_with_helpers()
    time.sleep(IDLE_SECONDS)
    cpu = agent.cpu_seconds_with_helpers() - cpu
    agent.stop_jobs()
    return {
        f"{TASKS} exec tasks until all run, s": took,
        "orchestrator memory per task, KB PSS": kilobytes,
        f"CPU with {TASKS} idle tasks, % of a core": cpu / IDLE_SECONDS * 100,
    }


def batch(agent: Agent) -> Figures:
    """Runs many tasks that exit at once."""
    began = time.perf_counter()
    agent.register(busybox_job("batch", ["true"], count=BATCH_TASKS))
    agent.wait_for_allocations("batch", "Complete", BATCH_TASKS)
    return {f"{BATCH_TASKS} batch tasks until all are complete, s": time.perf_counter() - began}


def send_all(requests: list[bytes]) -> None:
    """Sends prepared HTTP requests over CONNECTIONS connections, each with one request in flight.

    It uses one thread and parses no more than the status and length, so that the agent sets the pace.
    """
    waiting = iter(requests)
    with contextlib.ExitStack() as stack, select.epoll() as poller:
        connections: dict[int, tuple[socket.socket, bytearray]] = {}
        for _ in range(min(CONNECTIONS, len(requests))):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", PORT)))
            connections[connection.fileno()] = (connection, bytearray())
            poller.register(connection, select.EPOLLIN)
            connection.sendall(next(waiting))
        unanswered = len(requests)
        while unanswered:
            ready = poller.poll(120)
            if not ready:
                raise TimeoutError(f"{unanswered} requests were not answered")
            for descriptor, _ in ready:
                connection, received = connections[descriptor]
                if not (piece := connection.recv(65536)):
                    raise ConnectionError("the agent closed a connection")
                received += piece
                head, separator, body = received.partition(b"\r\n\r\n")
                if not separator:
                    continue
                if not head.startswith(b"HTTP/1.1 200"):
                    raise APIError(received.decode(errors="replace"))
                if len(body) < int(head.partition(b"Content-Length:")[2].partition(b"\r")[0]):
                    continue
                received.clear()
                unanswered -= 1
                if request := next(waiting, None):
                    connection.sendall(request)


def prepared_put(path: str, body: dict[str, Any]) -> bytes:
    """A request for `send_all`."""
    text = json.dumps(body).encode()
    return b"PUT %b HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%b" % (path.encode(), len(text), text)


def blocked_job(name: str) -> dict[str, Any]:
    """A job for a datacenter without nodes, which is stored and evaluated but starts no task."""
    return busybox_job(name, ["true"]) | {"Datacenters": ["nowhere"]}


def jobs(agent: Agent) -> Figures:
    """Registers blocked jobs, and lists them."""
    requests = [prepared_put("/v1/jobs", {"Job": blocked_job(f"job-{number}")}) for number in range(JOBS)]
    cpu, own_cpu = agent.cpu_seconds(), time.process_time()
    took = timed(lambda: send_all(requests))
    print(f"  the load generator used {(time.process_time() - own_cpu) / took:.0%} of a core", file=sys.stderr)
    settle(agent)
    cpu = agent.cpu_seconds() - cpu
    if (count := len(agent.call("GET", "/v1/jobs?prefix=job-"))) != JOBS:
        raise APIError(f"{count} of {JOBS} jobs are listed")

    def list_jobs(encoding: str, path: str = "/v1/jobs") -> float:
        def once() -> None:
            connection.request("GET", path, headers={"Accept-Encoding": encoding})
            response = connection.getresponse()
            if response.status != 200 or not response.read():
                raise APIError(f"GET {path}: {response.status}")

        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)) as connection:
            return statistics.median(timed(once) for _ in range(51)) * 1000

    return {
        f"registering {JOBS:,} jobs from {CONNECTIONS} connections, s": took,
        "agent CPU time per job, its evaluation included, ms": cpu / JOBS * 1000,
        f"listing {JOBS:,} jobs, ms p50": list_jobs("identity"),
        "the same with gzip, ms p50": list_jobs("gzip"),
        "a page of 30 from `/v1/jobs/statuses`, ms p50": list_jobs("identity", "/v1/jobs/statuses?per_page=30"),
    }


# Each list runs on a new agent, so that the records and garbage of the tasks do not weigh on the API's figures.
RUNS: list[list[Callable[[Agent], Figures]]] = [[idle, command, start, density, batch], [jobs], [burst]]


def measure(program: Path, wanted: list[str]) -> Figures:
    """The figures of the parts in `wanted`, or of all parts but `burst`."""
    figures: Figures = {}
    for run in RUNS:
        if parts := [part for part in run if (part.__name__ in wanted if wanted else part is not burst)]:
            with running_agent(program) as agent:
                for part in parts:
                    print(f"{program.name}: {part.__name__}", file=sys.stderr)
                    os.sync()
                    settle(agent)
                    figures |= part(agent)
    return figures


def main() -> None:
    """Measures Serai, then Nomad if it is given."""
    parser = argument_parser(__doc__)
    names = [part.__name__ for run in RUNS for part in run]
    parser.add_argument("--part", action="append", choices=names, default=[], help="run only this part; repeatable")
    arguments = parser.parse_args()
    enter_namespaces()
    serai = measure(arguments.programs / "serai", arguments.part)
    print_table(serai, measure(arguments.nomad, arguments.part) if arguments.nomad else {})


if __name__ == "__main__":
    main()
