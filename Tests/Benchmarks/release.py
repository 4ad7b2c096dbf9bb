#!/usr/bin/env python3
"""Gives this build and an earlier one the same work in turns, and compares the CPU time of their agents.

Elapsed times from two hosts cannot tell a regression from a slow host. Here both builds meet the same host, each goes first in every
other round, and the least figure of the rounds counts, because other work on the host only adds to it. Needs root and /bin/busybox.
"""

import argparse
import contextlib
import resource
import sys
from collections.abc import Iterator
from pathlib import Path

from agents import Agent, argument_parser, busybox_job, enter_namespaces, print_table, running_agent
from calls import add_blocked_jobs, add_options, calls, start_service
from cluster import INSTANCES, Played
from nomad import Figures, settle
from servers import running_cluster


@contextlib.contextmanager
def cpu_time(figures: Figures, what: str, agents: list[Agent], count: int) -> Iterator[None]:
    """Adds the CPU time that the agents use during the block, divided by `count`."""
    before = sum(agent.cpu_seconds() for agent in agents)
    yield
    figures[f"{what}, ms of CPU"] = (sum(agent.cpu_seconds() for agent in agents) - before) / count * 1000


def measure_agent(program: Path, options: argparse.Namespace) -> Figures:
    """One agent runs tasks, takes jobs and answers the common calls."""
    figures: Figures = {}
    with running_agent(program) as agent:
        start_service(agent)
        settle(agent)

        with cpu_time(figures, "a batch task", [agent], options.tasks):
            agent.register(busybox_job("batch", ["true"], count=options.tasks))
            agent.wait_for_allocations("batch", "Complete", options.tasks)
            settle(agent)

        with cpu_time(figures, "a job with its evaluation", [agent], options.jobs):
            add_blocked_jobs(agent, options.jobs)
            settle(agent)

        for path, ask in calls(agent):
            with cpu_time(figures, f"`{path}`", [agent], options.repeats):
                for _ in range(options.repeats):
                    ask()
    return figures


def measure_cluster(program: Path, options: argparse.Namespace) -> Figures:
    """Three servers take played nodes, and deploy a service of ten instances for each node."""
    figures: Figures = {}
    with running_cluster(program) as cluster, contextlib.ExitStack() as stack:
        with cpu_time(figures, "three servers: a node's registration", cluster.servers, options.nodes):
            played = Played(cluster, options.player, options.nodes, names=options.nodes)
            stack.enter_context(played.process)
            played.ask("running")

        with cpu_time(figures, "three servers: a deployed instance", cluster.servers, options.nodes * INSTANCES):
            played.deploy_all()
    return figures


def main() -> None:
    """Prints one table. Below a ratio of 1, this build needs more CPU time."""
    parser = argument_parser(__doc__)
    add_options(parser)
    parser.add_argument("--earlier", type=lambda path: Path(path).resolve(), required=True, help="folder with the other build")
    parser.add_argument("--player", type=lambda path: Path(path).resolve(), help="serai-bench; without it no cluster is measured")
    parser.add_argument("--nodes", type=int, default=10_000, help="played nodes")
    parser.add_argument("--tasks", type=int, default=200, help="batch tasks")
    parser.add_argument("--rounds", type=int, default=2, help="runs of each build")
    parser.add_argument("--only-cluster", action="store_true", help="leave out the single agent; needs --player")
    options = parser.parse_args()
    if options.nomad:
        parser.error("--nomad is for calls.py: this compares two builds of Serai")

    enter_namespaces()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    new: Figures = {}
    earlier: Figures = {}
    builds = [(options.programs, new), (options.earlier, earlier)]
    for measure in ([] if options.only_cluster else [measure_agent]) + ([measure_cluster] if options.player else []):
        for _ in range(options.rounds):
            for folder, least in builds:
                print(f"{folder}: {measure.__name__}", file=sys.stderr)
                for what, value in measure(folder / "serai", options).items():
                    least[what] = min(value, least.get(what, value))
            builds.reverse()
    print_table(new, earlier, options.earlier.name)


if __name__ == "__main__":
    main()
