#!/usr/bin/env python3
"""Times the twenty calls that the command line, the web UI and Prometheus make most, on Serai and on Nomad with many jobs.

Each call is timed while nothing changes, and again just after a write, which outdates what a server has kept. Needs root and /bin/busybox.
"""

import argparse
import contextlib
import http.client
import json
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from agents import PORT, Agent, APIError, argument_parser, busybox_job, enter_namespaces, figure, running_agent, timed
from nomad import blocked_job, prepared_put, send_all, settle

SCRAPE: str = "/v1/metrics?format=prometheus"
PATHS: list[str] = [
    "/v1/jobs",
    "/v1/jobs?prefix=web",
    "/v1/jobs/statuses?per_page=30",
    "/v1/job/web",
    "/v1/job/web/summary",
    "/v1/job/web/allocations",
    "/v1/job/web/evaluations",
    "/v1/job/web/deployment",
    "/v1/allocations",
    "/v1/allocation/{ID}",
    "/v1/client/allocation/{ID}/stats",
    "/v1/evaluation/{EvalID}",
    "/v1/evaluations?per_page=30",
    "/v1/deployments",
    "/v1/nodes",
    "/v1/node/{NodeID}",
    "/v1/node/{NodeID}/allocations",
    "/v1/namespaces",
    "/v1/search",
    SCRAPE,
]
BODIES: dict[str, bytes] = {"/v1/search": json.dumps({"Prefix": "job-1", "Context": "all"}).encode()}
# Serai's defaults.
TELEMETRY: str = """
    telemetry {
      prometheus_metrics         = true
      publish_node_metrics       = true
      publish_allocation_metrics = true
    }
"""
INSTANCES: int = 3
# The blocked jobs have so many sizes, so that the jobs of one page do not share an answer of the scheduler.
SIZES: int = 100


def start_service(agent: Agent) -> None:
    """Deploys the job that the calls about one job, allocation or node refer to."""
    job = busybox_job("web", ["sleep", "86400"], "service", INSTANCES)
    job["TaskGroups"][0]["Update"] = {"MinHealthyTime": 0}
    agent.register(job)
    agent.wait_for_allocations("web", "Running", INSTANCES)
    agent.require("it is deployed", lambda: agent.call("GET", "/v1/job/web/deployment")["Status"] == "successful")


def add_blocked_jobs(agent: Agent, count: int) -> None:
    """Dispatches half of the jobs, registers the others, and waits until all are evaluated."""
    agent.register(blocked_job("parent") | {"ParameterizedJob": {}})
    requests = [prepared_put("/v1/job/parent/dispatch", {"JobID": "parent"})] * (count // 2)
    for number in range(count - count // 2):
        job = blocked_job(f"job-{number}")
        job["TaskGroups"][0]["Tasks"][0]["Resources"]["MemoryMB"] += number % SIZES
        requests.append(prepared_put("/v1/jobs", {"Job": job}))

    send_all(requests)
    agent.require("all are evaluated", lambda: not agent.call("GET", "/v1/evaluations?status=pending&per_page=1"), interval=1)


def calls(agent: Agent) -> Iterator[tuple[str, Callable[[], bytes]]]:
    """Each path with a function that asks for it over an open connection, which lasts until the next path is taken."""
    allocation = agent.call("GET", "/v1/job/web/allocations")[0]
    for pattern in PATHS:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=120)) as connection:

            def ask(path: str = pattern.format(**allocation), link: http.client.HTTPConnection = connection) -> bytes:
                link.request("POST" if path in BODIES else "GET", path, BODIES.get(path))
                response = link.getresponse()
                body = response.read()
                if response.status != 200:
                    raise APIError(f"{path}: {response.status} {body[:300]!r}")
                return body

            connection.connect()
            yield pattern, ask


class Cost(NamedTuple):
    """The medians of one call, in milliseconds."""

    at_rest: float
    after_write: float
    cpu_at_rest: float


def cost(agent: Agent, ask: Callable[[], bytes], repeats: int) -> Cost:
    """Repeats one call while nothing changes, and then with a write before each."""
    at_rest, cpu, after_write = [], [], []
    for _ in range(repeats):
        before = agent.cpu_seconds()
        at_rest.append(timed(ask))
        # The kernel books the time of a thread on another processor only when that thread sleeps, or at the next tick.
        time.sleep(0.002)
        cpu.append(agent.cpu_seconds() - before)

    for _ in range(repeats):
        # A changed job outdates every status. This one gets no evaluation, which would run beside the call.
        agent.register(blocked_job("written") | {"ParameterizedJob": {}, "Meta": {"time": str(time.time_ns())}})
        after_write.append(timed(ask))

    return Cost(*(statistics.median(seconds) * 1000 for seconds in (at_rest, after_write, cpu)))


def measure(program: Path, options: argparse.Namespace) -> dict[str, Cost]:
    """The costs of all calls on a new agent."""
    costs = {}
    with running_agent(program, TELEMETRY) as agent:
        start_service(agent)
        add_blocked_jobs(agent, options.jobs)
        settle(agent)

        for path, ask in calls(agent):
            if path == SCRAPE:
                # Nomad collects these series on a timer.
                agent.require("the jobs have series", lambda ask=ask: ask().count(b"job_summary_queued{") >= options.jobs, interval=1)
                print(f"{program.name}: a scrape has {len(ask()) / 1e6:.1f} MB", file=sys.stderr)
            costs[path] = cost(agent, ask, options.repeats)
    return costs


def print_costs(serai: dict[str, Cost], nomad: dict[str, Cost]) -> None:
    """Prints a Markdown table of Serai's figures, each with the ratio of Nomad's to it, and names those below 1."""
    print("| call | at rest, ms | ratio | after a write, ms | ratio | CPU at rest, ms | ratio |\n|---|---|---|---|---|---|---|")
    behind = []
    for path, ours in serai.items():
        cells = [f"`{path}`"]
        for name, value in ours._asdict().items():
            ratio = getattr(nomad[path], name) / value if nomad else None
            cells += [figure(value), f"{figure(ratio)} ×" if ratio else ""]
            if ratio and ratio < 1:
                behind.append(f"{path}: {name}")
        print("|", " | ".join(cells), "|")

    if behind:
        print("\nBehind Nomad:", *behind, sep="\n- ")


def add_options(parser: argparse.ArgumentParser) -> None:
    """Adds the size of the workload."""
    parser.add_argument("--jobs", type=int, default=10_000, help="blocked jobs, of which half are dispatched")
    parser.add_argument("--repeats", type=int, default=21, help="of each call")


def main() -> None:
    """Measures Serai, then Nomad if it is given, and names the rows in which Serai is behind."""
    parser = argument_parser(__doc__)
    add_options(parser)
    options = parser.parse_args()
    enter_namespaces()

    serai = measure(options.programs / "serai", options)
    nomad = measure(options.nomad, options) if options.nomad else {}
    print_costs(serai, nomad)


if __name__ == "__main__":
    main()
