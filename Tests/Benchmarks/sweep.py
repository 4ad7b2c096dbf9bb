#!/usr/bin/env python3
"""Measures how long `job dispatch -each` takes to have a file's rows accepted, while the node runs the first of them."""

import statistics
import subprocess
from pathlib import Path

from agents import ENVIRONMENT, argument_parser, busybox_job, enter_namespaces, figure, running_agent, timed

SLOTS: int = 16


def measure(program: Path, rows: int) -> dict[str, float]:
    """One sweep on a new agent."""
    with running_agent(program, f"client {{ cpu_total_compute = {SLOTS}000 }}") as agent:
        job = busybox_job("train", ["sleep", "600"]) | {"ParameterizedJob": {"MetaRequired": ["rate", "seed"]}}
        job["TaskGroups"][0]["Tasks"][0]["Resources"]["CPU"] = 1000
        agent.register(job)

        file = agent.folder / "rows.csv"
        file.write_text("rate,seed\n" + "".join(f"0.{number % 100:02},{number}\n" for number in range(rows)))

        def dispatch() -> None:
            command = [str(program), "job", "dispatch", "-each", str(file), "train"]
            subprocess.run(command, env=ENVIRONMENT, check=True, stdout=subprocess.DEVNULL)

        cpu_before = agent.cpu_seconds()
        figures = {f"until {rows:,} rows are accepted": timed(dispatch)}
        figures["the agent's CPU time meanwhile"] = agent.cpu_seconds() - cpu_before
        figures["the same command again, which dispatches nothing"] = timed(dispatch)

        stored = len(agent.call("GET", "/v1/jobs?prefix=train/"))
        if stored != rows:
            raise ValueError(f"{rows} rows have made {stored} jobs")

        # Or queued rows would take the place of those that are stopped at the end.
        node = agent.call("GET", "/v1/nodes")[0]["ID"]
        agent.call("PUT", f"/v1/node/{node}/eligibility", {"Eligibility": "ineligible"})
        return figures


def main() -> None:
    """Prints a Markdown table."""
    parser = argument_parser(__doc__)
    parser.add_argument("--rows", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    enter_namespaces()

    runs = [measure(options.programs / "serai", options.rows) for _ in range(options.rounds)]
    print("| what | s p50 |\n|---|---|")
    for what in runs[0]:
        print(f"| {what} | {figure(statistics.median(run[what] for run in runs))} |")


if __name__ == "__main__":
    main()
