#!/usr/bin/env python3
"""Times every command and route on Serai and on Nomad, with a small and a large state, and prints the worst ratios first.

The commands and routes are those of the reference pages, which are generated from the program's tables. It fails if one has
neither a sample nor a reason in wide_samples.py, or if a sample fails on Serai. Needs root and /bin/busybox.
"""

import argparse
import http.client
import itertools
import json
import re
import resource
import shlex
import string
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import wide_samples as samples
from agents import (
    BUSYBOX_ROOT, ENVIRONMENT, PORT, ROOT_TOKEN, Agent, APIError, argument_parser, busybox_job, enter_namespaces, figure,
    quiet_nomad_configuration, running_agent,
)
from nomad import blocked_job, settle

REFERENCE: Path = Path(__file__).resolve().parents[2] / "docs/reference"
METHODS: tuple[str, ...] = ("GET", "PUT", "POST", "DELETE")
# A scene is played up to ROUNDS times, but not again once it has taken this long for each of its steps.
ROUNDS: int = 5
SCENE_SECONDS: float = 0.15
STEP_TIMEOUT: int = 30
SERVER: str = """
    server {
      heartbeat_grace = "1h"
      oidc_issuer     = "http://127.0.0.1:4646"
      client_introduction { enforcement = "none" }
    }
"""
# By default Nomad searches only 20 objects of each kind, and Serai all.
NOMAD_SEARCH: str = "server {\n search {\n fuzzy_enabled = true\n limit_query = 100000\n limit_results = 100\n min_term_length = 2\n }\n}"


def table_entries() -> list[str]:
    """Every route as `METHOD pattern`, where PUT stands for POST too, and every command by its words."""
    rows = re.findall(r"^\| `(/\S+)` \| ([A-Z, ]+) \|", (REFERENCE / "api.md").read_text(), re.M)
    routes = [f"{method.replace('POST', 'PUT')} {path}" for path, methods in rows for method in methods.split(", ")]
    commands = re.findall(r"^## `serai ([a-z][a-z -]*[a-z])(?: [<\[].*)?`$", (REFERENCE / "cli.md").read_text(), re.M)
    return list(dict.fromkeys(routes + commands))


def entry_of(step: str, entries: list[str]) -> str | None:
    """The route or command that a step calls: of those that fit, the one with the most fixed text."""
    if not step.startswith(METHODS):
        return max((entry for entry in entries if f"{step} ".startswith(f"{entry} ")), key=len, default=None)
    called = " ".join(step.split()[:2]).partition("?")[0].replace("POST ", "PUT ")
    fitting = [each for each in entries if re.fullmatch(re.sub(r":\w+", "[^/]+", re.sub(r":\w+\*", ".+", each)), called)]
    return max(fitting, key=lambda entry: len(re.sub(r":\w+\*?", "", entry)), default=None)


def plan(entries: list[str]) -> tuple[list[list[str]], list[str]]:
    """The scenes to play, and what is wrong with the samples. A GET without a sample or a reason gets one generated."""
    written = [[step.strip() for step in line.split(" ; ")] for line in samples.SCENES.replace(";\n", "; ").strip().splitlines()]
    called = {step: entry_of(step, entries) for scene in written for step in scene}
    problems = [f"no such route or command: {step}" for step, entry in called.items() if entry is None]
    left = [entry for entry in entries if entry not in called.values()]

    for pattern in itertools.chain(*samples.REASONS.values()):
        if not any(re.fullmatch(pattern, entry) for entry in left):
            problems.append(f"a reason is about nothing: {pattern}")
    excused = "|".join(itertools.chain(*samples.REASONS.values()))

    generated = []
    for entry in (entry for entry in left if not re.fullmatch(excused, entry)):
        step = entry
        for pattern, value in samples.PARAMETERS.items():
            step = re.sub(rf"({pattern})/:\w+\*?", rf"\g<1>/{value}", step)
        if step.startswith("GET ") and ":" not in step:
            generated.append([step])
        else:
            problems.append(f"neither a sample nor a reason: {entry}")
    return generated + written, problems


class Cost(NamedTuple):
    """Milliseconds. The CPU time is that of the agent, its helpers and the command together. A helper that ends within the step is missed."""

    cpu: float
    wall: float


class Stage:
    """Plays scenes on one agent."""

    def __init__(self, agent: Agent) -> None:
        self.agent: Agent = agent
        self.values: dict[str, str] = {"folder": str(agent.folder)}
        self.numbers: Iterator[int] = itertools.count()
        self.connection: http.client.HTTPConnection = http.client.HTTPConnection("127.0.0.1", PORT, timeout=STEP_TIMEOUT)

    def perform(self, step: str) -> bytes:
        """Sends a request or runs a command, and raises APIError unless it succeeds."""
        if not step.startswith(METHODS):
            done = subprocess.run(
                [self.agent.program, *shlex.split(step)], env=ENVIRONMENT | {"NOMAD_TOKEN": ROOT_TOKEN}, cwd=self.agent.folder,
                stdin=subprocess.DEVNULL, capture_output=True, timeout=STEP_TIMEOUT, check=False,
            )
            # `job plan` reports changes by its status.
            if done.returncode != 0 and b"Job Modify Index" not in done.stdout:
                raise APIError(f"status {done.returncode}: {(done.stderr or done.stdout)[:200]!r}")
            return done.stdout

        method, path, *body = step.split(maxsplit=2)
        self.connection.request(method, path, body[0].encode() if body else None, self.agent.headers)
        response = self.connection.getresponse()
        text = response.read()
        if response.status not in (200, 204):
            raise APIError(f"{response.status}: {text[:200]!r}")
        return text

    def cpu_by_process(self) -> dict[int, float]:
        """Seconds by process id. Under 0 stand the commands that have ended."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        return self.agent.cpu_seconds_by_process() | {0: ended.ru_utime + ended.ru_stime}

    def measure(self, step: str) -> Cost:
        """Performs a step, and keeps the field of its answer that `-> name=Field` asks for."""
        step, _, kept = step.partition(" -> ")
        step = string.Template(step).substitute(self.values)
        before = self.cpu_by_process()
        began = time.perf_counter()
        text = self.perform(step)
        wall = time.perf_counter() - began

        # The kernel books the time of a thread on another processor only when that thread sleeps, or at the next tick.
        time.sleep(0.002)
        cpu = sum(seconds - before.get(pid, 0) for pid, seconds in self.cpu_by_process().items())

        for name, path in (pair.split("=") for pair in kept.split()):
            value: Any = json.loads(text)
            for part in path.split("."):
                value = value[int(part) if part.isdigit() else part]
            self.values[name] = str(value)
        return Cost(cpu * 1000, wall * 1000)

    def play(self, scene: list[str]) -> tuple[dict[str, Cost], dict[str, str]]:
        """The least cost of each step over some rounds, and why the others failed."""
        costs: dict[str, Cost] = {}
        failures: dict[str, str] = {}
        end = time.monotonic() + SCENE_SECONDS * len(scene)
        for _ in range(ROUNDS):
            self.values["n"] = str(next(self.numbers))
            for step in scene:
                try:
                    cost = self.measure(step)
                    costs[step] = Cost(*map(min, cost, costs.get(step, cost)))
                except (APIError, OSError, LookupError, ValueError, http.client.HTTPException, subprocess.TimeoutExpired) as error:
                    self.connection.close()
                    failures[step] = repr(error)
            if failures or time.monotonic() > end:
                break
        return costs, failures


def furnish(stage: Stage) -> None:
    """Makes the small state: one of everything that the samples name."""
    agent = stage.agent
    for name, text in samples.FILES.items():
        (agent.folder / name).parent.mkdir(exist_ok=True)
        (agent.folder / name).write_text(text)
    for name, job in samples.JOBS.items():
        stage.values[name] = json.dumps(job)
    stage.values["hcl"] = json.dumps(samples.FILES["idle.hcl"])
    stage.values["node"] = agent.call("GET", "/v1/nodes")[0]["ID"]

    agent.register(samples.JOBS["web"])
    agent.wait_for_allocations("web", "Running", 1)
    agent.require("it is deployed", lambda: agent.call("GET", "/v1/job/web/deployment")["Status"] == "successful")
    stage.values["n"] = "first"
    for step in samples.FURNITURE.strip().splitlines():
        try:
            stage.measure(step.strip())
        except APIError as error:
            # Nomad lacks some of these, and then the samples that need them too.
            if not agent.is_nomad:
                raise APIError(f"{step.strip()}: {error}") from error


def add_silent_node(agent: Agent) -> str:
    """Registers a node and ends its agent, so that the server holds allocations that cost the host nothing."""
    settings = agent.folder / "silent.hcl"
    settings.write_text(f"""
        data_dir   = "{agent.folder}/silent"
        datacenter = "silent"
        ports {{ http = {PORT + 10} }}
        client {{
          enabled           = true
          servers           = ["127.0.0.1:{PORT + 1}"]
          network_interface = "eth0"
          cpu_total_compute = 1000000
          memory_total_mb   = 1000000
          disk_total_mb     = 1000000
          disk_free_mb      = 1000000
          {"" if agent.is_nomad else f'cgroup_parent = "{agent.cgroup}-silent"'}
        }}
    """)
    quiet = agent.folder / "quiet.hcl"
    quiet.write_text(quiet_nomad_configuration(BUSYBOX_ROOT) if agent.is_nomad else "\n")

    def ready() -> list[str]:
        nodes = [node for node in agent.call("GET", "/v1/nodes") if node["Datacenter"] == "silent" and node["Status"] == "ready"]
        return [node["ID"] for node in nodes if node["Drivers"]["exec"]["Healthy"]]

    with (agent.folder / "log").open("ab") as log:
        client = subprocess.Popen([agent.program, "agent", "-config", settings, "-config", quiet], env=ENVIRONMENT, stdout=log, stderr=log)
    try:
        agent.require("the second node is ready", lambda: bool(ready()), 60)
        return ready()[0]
    finally:
        client.kill()
        client.wait()


def enlarge(stage: Stage, size: int) -> None:
    """Makes the large state: `size` blocked jobs and allocations, and half as many variables."""
    agent = stage.agent
    stage.values["busy"] = add_silent_node(agent)
    agent.register(busybox_job("many", ["true"], count=size) | {"Datacenters": ["silent"]})
    for number in range(size):
        agent.register(blocked_job(f"job-{number}"))
    for number in range(size // 2):
        agent.call("PUT", f"/v1/var/many/{number}", {"Items": {"key": "value"}})
    for version in range(5):
        agent.register(samples.many_groups(100, version))
    agent.wait_for_allocations("many", "Starting", size)
    # A task that a sample runs would never start there.
    agent.call("PUT", f"/v1/node/{stage.values['busy']}/eligibility", {"Eligibility": "ineligible"})


def measure(program: Path, scenes: list[list[str]], size: int) -> tuple[dict[tuple[str, str], Cost], list[str]]:
    """The costs by state and step on a new agent, and the failures."""
    costs, failures = {}, []
    with running_agent(program, SERVER + (NOMAD_SEARCH if program.name == "nomad" else ""), has_acls=True) as agent:
        stage = Stage(agent)
        furnish(stage)
        try:
            for state in ("small", "large"):
                if state == "large":
                    enlarge(stage, size)
                settle(agent)
                for scene in scenes:
                    if state == "small" and re.search(samples.ONLY_LARGE, " ".join(scene)):
                        continue
                    found, failed = stage.play(scene)
                    costs |= {(state, step): cost for step, cost in found.items()}
                    failures += [f"{state}: {step[:80]}: {why}" for step, why in failed.items()]
        finally:
            # Nothing else would ever end the allocations of the silent node.
            if "busy" in stage.values:
                agent.call("PUT", f"/v1/node/{stage.values['busy']}/purge")
    return costs, failures


def print_rows(ours: dict[tuple[str, str], Cost], theirs: dict[tuple[str, str], Cost]) -> None:
    """Prints the worst ratio first. What Nomad lacks or refuses comes last, the slowest first."""
    ratios = {key: [other / max(own, 1e-3) for own, other in zip(ours[key], theirs[key])] for key in ours.keys() & theirs.keys()}
    print("| what | state | CPU, ms | ratio to Nomad | wall, ms | ratio to Nomad |\n|---|---|---|---|---|---|")
    for key in sorted(ours, key=lambda key: (min(ratios.get(key, [float("inf")])), -ours[key].wall)):
        cpu, wall = map(figure, ratios[key]) if key in ratios else ("", "")
        print(f"| `{key[1].partition(' -> ')[0][:70]}` | {key[0]} | {figure(ours[key].cpu)} | {cpu} | {figure(ours[key].wall)} | {wall} |")
    print(f"\n{sum(min(pair) < 2 for pair in ratios.values())} of {len(ratios)} rows with a ratio are below 2.")


def main() -> None:
    parser: argparse.ArgumentParser = argument_parser(__doc__)
    parser.add_argument("--size", type=int, default=1000, help="jobs and allocations of the large state")
    parser.add_argument("--only", default="", help="play the scenes that match this regular expression")
    parser.add_argument("--check", action="store_true", help="only hold the samples against the tables")
    options = parser.parse_args()

    scenes, problems = plan(table_entries())
    if not options.check:
        enter_namespaces()
        scenes = [scene for scene in scenes if re.search(options.only, " ; ".join(scene))]
        ours, failures = measure(options.programs / "serai", scenes, options.size)
        theirs, refusals = measure(options.nomad, scenes, options.size) if options.nomad else ({}, [])
        print_rows(ours, theirs)
        for refusal in refusals:
            print(f"not on Nomad, {refusal}"[:140], file=sys.stderr)
        problems += failures
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
