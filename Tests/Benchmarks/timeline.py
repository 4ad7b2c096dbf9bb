#!/usr/bin/env python3
"""Divides the start of an exec task into steps, by the kernel's times of the system calls between them."""

import itertools
import signal
import statistics
import subprocess
import time

from agents import Agent, argument_parser, busybox_job, enter_namespaces, figure, running_agent

ROUNDS: int = 15
# An agent's first tasks find no spare child.
WARM_UP: int = 3
FIRST: str = "exit_accept4"
# Each step ends with the next event of its kind.
STEPS: dict[str, str] = {
    "enter_pwrite64": "reading and checking the job, and placing it",
    "exit_pwrite64": "one synced write of job, evaluation and plan",
    "enter_mkdirat": "sending it to the client, and the allocation's hooks",
    "enter_listen": "the directories of allocation and task",
    "enter_sendmsg": "the task's hooks and the files of its root",
    "enter_pivot_root": "the supervisor's cgroup limits, logs and mounts",
    "enter_execve": "ids, capabilities, seccomp and the init process",
}


def one_start(agent: Agent, name: str) -> list[float]:
    """The milliseconds of each step. It traces the whole host, which must be idle."""
    events = [f"syscalls:sys_{event}" for event in (FIRST, *STEPS)]
    data = agent.folder / "perf.data"
    command = ["perf", "record", "-qaBN", "-o", data, "-e", ",".join(events), "--", "sh", "-c", "echo; read line"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        perf.stdout.readline()
        time.sleep(0.2)
        agent.register(busybox_job(name, ["true"]))
        # A request for its status would be among the events.
        time.sleep(0.5)
        perf.send_signal(signal.SIGINT)
    agent.wait_for_allocations(name, "Complete", 1)
    lines = iter(subprocess.check_output(["perf", "script", "-i", data, "-F", "time,event"], text=True).splitlines())
    times = [next(float(line.split(":")[0]) for line in lines if f"{event}:" in line) for event in events]
    return [(end - begin) * 1000 for begin, end in itertools.pairwise(times)]


def main() -> None:
    """Prints the medians."""
    arguments = argument_parser(__doc__).parse_args()
    enter_namespaces()
    with running_agent(arguments.programs / "serai") as agent:
        for number in range(WARM_UP):
            agent.register(busybox_job(f"first-{number}", ["true"]))
            agent.wait_for_allocations(f"first-{number}", "Complete", 1)

        rounds = [one_start(agent, f"start-{number}") for number in range(ROUNDS)]
    print("| step | ms |\n|---|---|")
    for what, times in zip(STEPS.values(), zip(*rounds, strict=True), strict=True):
        print(f"| {what} | {figure(statistics.median(times))} |")


if __name__ == "__main__":
    main()
