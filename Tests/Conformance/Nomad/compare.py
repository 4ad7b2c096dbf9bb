#!/usr/bin/env python3
"""Runs the same checks against a Serai development agent and, if one is named, a real Nomad.

Every job in jobs/ must complete, and every line that api.sh prints must begin with "ok". With Nomad's program at hand,
cli.sh also runs its commands against Serai. Needs root. Each agent runs in a network namespace that has no way out.
"""

import argparse
import contextlib
import json
import signal
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks"))
from agents import ENVIRONMENT, enter_namespaces, quiet_nomad_configuration, wait_until  # noqa: E402

HERE: Path = Path(__file__).resolve().parent
ADDRESS: str = ENVIRONMENT["NOMAD_ADDR"]

# Nomad gives a raw_exec task the agent's HOME, and its JVM would need a root that takes minutes to link.
NOT_FOR_NOMAD: set[str] = {"raw-exec-home", "java-xms"}

# A small task root, because Nomad links every file of it.
NOMAD_ROOT: dict[str, str] = {
    "/bin/": "/bin",
    "/usr/bin": "/usr/bin",
    "/etc/passwd": "/etc/passwd",
    "/lib64/": "/lib64",
    "/usr/lib/x86_64-linux-gnu": "/lib/x86_64-linux-gnu",
}
NOMAD_CONFIGURATION: str = quiet_nomad_configuration(NOMAD_ROOT) + "client {\n cpu_total_compute = 100000\n}\n"


def get(path: str) -> Any:
    """The JSON that the agent answers at `path`."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(ADDRESS + path, timeout=30) as answer:
        return json.load(answer)


def run(*command: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs a command against the agent and captures what it prints."""
    return subprocess.run(
        command, env=ENVIRONMENT | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )


def has_ready_node() -> bool:
    """Whether the agent takes work."""
    return any(node["Status"] == "ready" for node in get("/v1/nodes"))


@contextlib.contextmanager
def development_agent(program: Path, configuration: str, is_ready: Callable[[], bool] = has_ready_node) -> Iterator[None]:
    """A fresh `agent -dev` that is ready."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as log:
        file = Path(folder, "agent.hcl")
        file.write_text(configuration)
        command = [program, "agent", "-dev", "-config", file]
        with subprocess.Popen(command, env=ENVIRONMENT, stdout=log, stderr=log) as agent:
            try:
                if not wait_until(is_ready, 60):
                    log.seek(0)
                    sys.exit(f"{program} did not become ready:\n{log.read()}")
                yield
            finally:
                agent.send_signal(signal.SIGINT)
                try:
                    agent.wait(60)
                except subprocess.TimeoutExpired:
                    agent.kill()


def job_problem(program: Path, file: Path) -> str | None:
    """Runs a batch job, which is named as its file. Returns why it did not complete."""
    name = file.name.removesuffix(".nomad.hcl")
    submitted = run(program, "job", "run", "-detach", file)
    if submitted.returncode != 0:
        return submitted.stdout

    def statuses() -> set[str]:
        return {allocation["ClientStatus"] for allocation in get(f"/v1/job/{name}/allocations")}

    if wait_until(lambda: bool(statuses() & {"complete", "failed"}), 90) and statuses() == {"complete"}:
        return None
    report = f"its allocations are {sorted(statuses())}\n"
    for allocation in get(f"/v1/job/{name}/allocations"):
        for task, state in (allocation["TaskStates"] or {}).items():
            report += "".join(f"  {task}: {event['DisplayMessage']}\n" for event in state["Events"])
            for stream in ("-stdout", "-stderr"):
                report += run(program, "alloc", "logs", stream, allocation["ID"], task).stdout[-1000:]
    return report


def check_agent(program: Path, configuration: str, skipped: set[str]) -> dict[str, str | None]:
    """The problem of each job and API check; None for those that pass."""
    files = {file.name.removesuffix(".nomad.hcl"): file for file in sorted(HERE.glob("jobs/*.nomad.hcl"))}
    names = [name for name in files if name not in skipped]
    callers = [name for name in names if "var.api" in files[name].read_text()]
    results: dict[str, str | None] = dict.fromkeys(names)

    def run_jobs(pool: ThreadPoolExecutor, chosen: list[str]) -> None:
        results.update(zip(chosen, pool.map(lambda name: job_problem(program, files[name]), chosen), strict=True))

    with development_agent(program, configuration), ThreadPoolExecutor(8) as pool:
        api = pool.submit(run, HERE / "api.sh")
        run_jobs(pool, [name for name in names if name not in callers])
        lines = api.result().stdout.splitlines()
    # These jobs' tasks call the API without a credential. That is Nomad's default, and Serai must be asked for it.
    with development_agent(program, configuration + "acl { enabled = false }\n"), ThreadPoolExecutor(8) as pool:
        run_jobs(pool, callers)
    results["api.sh"] = None if lines and all(line.startswith("ok") for line in lines) else "\n".join(lines)
    return results


def main() -> int:
    """Prints one row for each check, then what failed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("serai", type=Path)
    parser.add_argument("--nomad", type=Path)
    parser.add_argument("--cgroup-parent", default="serai-conformance")
    arguments = parser.parse_args()
    enter_namespaces()

    configuration = f'client {{\n cpu_total_compute = 100000\n cgroup_parent = "{arguments.cgroup_parent}"\n}}\n'
    columns = {"serai": check_agent(arguments.serai, configuration, set())}
    if arguments.nomad:
        columns["nomad"] = check_agent(arguments.nomad, NOMAD_CONFIGURATION, NOT_FOR_NOMAD)
        with development_agent(arguments.serai, configuration):
            commands = run(HERE / "cli.sh", NOMAD=str(arguments.nomad))
        columns["serai"]["cli.sh"] = commands.stdout if commands.returncode else None

    print(f"{'':28}" + "".join(f"{agent:8}" for agent in columns))
    for name in columns["serai"]:
        cells = ["-" if name not in column else "ok" if column[name] is None else "FAILED" for column in columns.values()]
        print(f"{name:28}" + "".join(f"{cell:8}" for cell in cells))
    failures = [
        f"{name} on {agent}: {problem}"
        for agent, column in columns.items()
        for name, problem in column.items()
        if problem is not None
    ]
    print("\n".join(failures))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
