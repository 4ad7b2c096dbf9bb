#!/usr/bin/env python3
"""Measures what a network policy adds to a bridge job's start and takes from its throughput. Needs root, busybox and iperf3."""

import json
import statistics
import subprocess
import time

from agents import ENVIRONMENT, HOST, Agent, argument_parser, enter_namespaces, figure, running_agent
from bridge import first_answer

SIZES: tuple[int, ...] = (0, 1, 1000)


def set_policy(agent: Agent, size: int) -> None:
    """Gives the default namespace a policy with so many entries, or none for 0."""
    egress = [f"10.{100 + number // 250}.{number % 250}.0/24:443" for number in range(size - 1)] + [f"{HOST}:5201"]
    agent.call("PUT", "/v1/namespace/default", {"NetworkPolicy": {"Default": "deny", "Egress": egress} if size else None})


def throughput(agent: Agent, number: int) -> float:
    """Gbit/s of one TCP stream from a job's network to the node, with both ends on one core."""
    allocation = agent.call("GET", f"/v1/job/web-{number}/allocations")[0]["ID"]
    command = ["nsenter", f"--net=/run/netns/{allocation}", "iperf3", "-c", HOST, "-t", "1", "-A", "0,0", "--json"]
    return float(json.loads(subprocess.check_output(command, env=ENVIRONMENT))["end"]["sum_received"]["bits_per_second"]) / 1e9


def main() -> None:
    """Alternates between the sizes, and prints the medians."""
    parser = argument_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=15)
    arguments = parser.parse_args()
    enter_namespaces()
    subprocess.run(["iperf3", "--server", "--daemon"], check=True)
    samples: dict[int, list[tuple[float, float]]] = {size: [] for size in SIZES}
    with running_agent(arguments.programs / "serai") as agent:
        for number, size in enumerate(SIZES * arguments.rounds):
            set_policy(agent, size)
            # Each job meets an idle agent.
            time.sleep(0.3)
            samples[size].append((first_answer(agent, number) * 1000, throughput(agent, number)))
            agent.stop_jobs()
    print("| entries | until the mapped port answers, ms | Gbit/s |\n|---|---|---|")
    for size, pairs in samples.items():
        print(f"| {size or 'no policy'} | {' | '.join(figure(statistics.median(each)) for each in zip(*pairs, strict=True))} |")


if __name__ == "__main__":
    main()
