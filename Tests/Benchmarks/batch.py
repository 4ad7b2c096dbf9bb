#!/usr/bin/env python3
"""Runs a mix of small, large and gang jobs, a chain of steps and single commands on Serai, Slurm and Nomad."""

import contextlib
import os
import random
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from agents import Agent, argument_parser, busybox_job, enter_namespaces, figure, running_agent, timed, wait_until

SLOTS: int = 16
STEPS: int = 100
NODE: str = f'client {{ cpu_total_compute = {SLOTS}000 }}\nplugin "raw_exec" {{\nconfig {{ enabled = true }}\n}}'


@dataclass
class Work:
    """A job of `members` tasks that start together."""

    name: str
    slots: int = 1
    members: int = 1
    seconds: int = 0

    def script(self, log: Path) -> str:
        """Each task notes when it starts."""
        return f"echo {self.name} $(/bin/date +%s.%N) >>{log}; sleep {self.seconds}"


class Orchestrator:
    """Serai or Nomad. Nomad has neither time limits nor dependencies."""

    def __init__(self, agent: Agent) -> None:
        self.agent: Agent = agent
        self.command: list[str] = [] if agent.is_nomad else [str(agent.program), "task", "run", "--", "true"]

    def submit(self, work: Work, log: Path, after: str = "") -> str:
        """Returns what a later job names this one by."""
        job = busybox_job(work.name, ["sh", "-c", work.script(log)], count=work.members) | {"AllAtOnce": True}
        group = job["TaskGroups"][0]
        group["Tasks"][0] |= {"Driver": "raw_exec", "Resources": {"CPU": 1000 * work.slots, "MemoryMB": 32}}
        if work.seconds and not self.agent.is_nomad:
            group["MaxRunDuration"] = work.seconds * 10**9 + 10**8
        if after and self.agent.is_nomad:
            self.agent.wait_for_allocations(after, "Complete", 1)
        elif after:
            job["Dependency"] = {"Jobs": [{"Name": after}]}
        self.agent.register(job)
        return work.name


class Slurm:
    """Its time limits are whole minutes, so a job of N seconds gets N minutes, which keeps their proportions."""

    def __init__(self) -> None:
        self.command: list[str] = ["srun", "true"]

    def submit(self, work: Work, log: Path, after: str = "") -> str:
        """Returns the job's number."""
        options = [f"-n{work.members}", f"-c{work.slots}", f"-t{max(work.seconds, 1)}", *([f"-dafterok:{after}"] if after else [])]
        script = f"({work.script(log)}) & " * work.members + "wait"
        return subprocess.check_output(["sbatch", "--parsable", "-o/dev/null", *options, "--wrap", script], text=True).strip()


@contextlib.contextmanager
def running_slurm(folder: Path) -> Iterator[Slurm]:
    """One node, with the scheduler's delays at their lowest."""
    host = socket.gethostname().split(".")[0]
    (folder / "key").write_bytes(os.urandom(64))
    (folder / "slurm.conf").write_text(f"""
        ClusterName=bench
        SlurmctldHost={host}(127.0.0.1)
        AuthInfo=socket={folder}/munge
        StateSaveLocation={folder}
        SlurmdSpoolDir={folder}
        ProctrackType=proctrack/pgid
        MailProg=/bin/true
        SelectType=select/cons_tres
        SelectTypeParameters=CR_CPU
        SchedulerParameters=batch_sched_delay=0,sched_min_interval=0,sched_interval=1,bf_interval=1
        SlurmdParameters=config_overrides
        NodeName={host} NodeAddr=127.0.0.1 CPUs={SLOTS}
        PartitionName=all Nodes=ALL Default=YES
    """)
    os.environ["SLURM_CONF"] = f"{folder}/slurm.conf"
    munge = ["munged", "-Ff", f"--socket={folder}/munge", *(f"--{name}-file={folder}/{name}" for name in ("key", "pid", "seed"))]
    with contextlib.ExitStack() as stack, (folder / "log").open("w") as log:
        for command in (munge, ["slurmctld", "-D"], ["slurmd", "-D"]):
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log)).terminate)
            wait_until((folder / "munge").exists, 10)
        if not wait_until(lambda: "idle" in subprocess.getoutput("sinfo -h"), 60):
            raise TimeoutError("Slurm did not start:\n" + (folder / "log").read_text()[-2000:])
        yield Slurm()


def starts(log: Path, jobs: list[Work]) -> list[tuple[Work, float]]:
    """Waits until every task has started."""
    if not wait_until(lambda: log.read_text().count("\n") >= sum(job.members for job in jobs), 600):
        raise TimeoutError(f"not all tasks of {log.name} have started")
    by_name = {job.name: job for job in jobs}
    return [(by_name[name], float(moment)) for name, moment in map(str.split, log.read_text().splitlines())]


def measure_mix(system: Orchestrator | Slurm, log: Path) -> dict[str, float]:
    """One job in ten takes a quarter of the node, and one in twenty is a gang that takes three quarters."""
    draw = random.Random(1)
    sizes = [(2, 6) if number % 20 == 9 else (4, 1) if number % 10 == 4 else (1, 1) for number in range(120)]
    jobs = [Work(f"mix{number}", slots, members, draw.randint(1, 8)) for number, (slots, members) in enumerate(sizes)]
    began = time.time()
    for job in jobs:
        system.submit(job, log)
    tasks = starts(log, jobs)
    end = max(start for job, start in tasks if job.slots == 1)
    used = sum(job.slots * min(max(end - start, 0), job.seconds) for job, start in tasks)
    gangs = [[start for job, start in tasks if job is gang] for gang in jobs if gang.members > 1]
    return {
        "mix: use of the node until the last small job starts, %": 100 * used / SLOTS / (end - began),
        "mix: until all have ended, s": max(start + job.seconds for job, start in tasks) - began,
        "mix: until all of the first gang runs, s": max(gangs[0]) - began,
        "mix: longest time between the starts of one gang's members, s": max(max(each) - min(each) for each in gangs),
    }


def measure(system: Orchestrator | Slurm, logs: Path, only_command: bool) -> dict[str, float]:
    """All figures of one system."""
    figures: dict[str, float] = {}
    if system.command:
        times = [timed(lambda: subprocess.run(system.command, check=True, stdin=subprocess.DEVNULL)) for _ in range(15)]
        figures["running `true` from the command line, ms p50"] = 1000 * statistics.median(times)
    if only_command:
        return figures

    steps, log, last = [Work(f"step{number}") for number in range(STEPS)], logs.with_suffix(".chain"), ""
    began = time.time()
    for step in steps:
        last = system.submit(step, log, last)
    tasks = starts(log, steps)
    if [job for job, _ in tasks] != steps:
        raise ValueError("the chain ran out of order")
    figures[f"a chain of {STEPS} jobs, s"] = tasks[-1][1] - began
    return figures | measure_mix(system, logs.with_suffix(".mix"))


def main() -> None:
    """Prints one column for each system."""
    parser = argument_parser(__doc__)
    parser.add_argument("--slurm", action="store_true", help="also run the Slurm in PATH")
    parser.add_argument("--only-command", action="store_true", help="time only a single command")
    options = parser.parse_args()
    enter_namespaces()
    columns: dict[str, dict[str, float]] = {}
    with tempfile.TemporaryDirectory() as folder:
        if options.slurm:
            with running_slurm(Path(folder)) as slurm:
                columns["Slurm"] = measure(slurm, Path(folder, "slurm"), options.only_command)
        for name, program in (("Nomad", options.nomad), ("Serai", options.programs / "serai")):
            if program:
                with running_agent(program, NODE) as agent:
                    columns = {name: measure(Orchestrator(agent), Path(folder, name), options.only_command)} | columns
    print("| what | " + " | ".join(columns) + " |\n" + "|---" * (len(columns) + 1) + "|")
    for what in columns["Serai"]:
        print(f"| {what} | " + " | ".join(figure(each[what]) if what in each else "" for each in columns.values()) + " |")


if __name__ == "__main__":
    main()
