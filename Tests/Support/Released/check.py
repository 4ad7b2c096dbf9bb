#!/usr/bin/env python3
"""Checks that an agent has all that a release stored. Each sample's folder has a link to this script; see README.md."""

import argparse
import json
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

MANAGEMENT_TOKEN: str = "00000000-0000-4000-8000-000000000001"
JOB_TIME_LIMIT: int = 90


class Agent:
    """The HTTP API of the agent that has opened the sample."""

    def __init__(self, address: str, has_acls: bool) -> None:
        self.address: str = address
        # A sample without ACLs has no tokens, and an unknown token is refused even from an operator.
        self.headers: dict[str, str] = {"X-Nomad-Token": MANAGEMENT_TOKEN} if has_acls else {}
        self.opener: urllib.request.OpenerDirector = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(self, path: str, body: Any = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.address + path, data, self.headers)
        with self.opener.open(request, timeout=60) as response:
            return response.read().decode() if path.startswith(("/v1/client/fs/", "/v1/client/volume/")) else json.load(response)


def losses(expected: Any, actual: Any, place: str) -> Iterator[str]:
    """What `actual` lacks. It may have more fields and more elements, in any order."""
    match expected, actual:
        case dict(), dict():
            for name, value in expected.items():
                yield from losses(value, actual.get(name), f"{place} {name}")
        case list(), [_, *_]:
            for index, element in enumerate(expected):
                candidates = [list(losses(element, other, f"{place} {index}")) for other in actual]
                yield from min(candidates, key=len)
        case _ if expected != actual:
            yield f"{place}: expected {expected!r:.200}, got {actual!r:.200}"


def check_answers(agent: Agent, answers: dict[str, Any]) -> Iterator[str]:
    for path, expected in answers.items():
        try:
            yield from losses(expected, agent.call(path), path)
        except OSError as error:
            yield f"{path}: {error}"


def make_node_eligible(agent: Agent) -> None:
    (node,) = agent.call("/v1/nodes")
    agent.call(f"/v1/node/{node['ID']}/eligibility", {"Eligibility": "eligible"})


def await_value(expected: Any, look: Callable[[], Any], place: str) -> Iterator[str]:
    deadline = time.monotonic() + JOB_TIME_LIMIT
    while True:
        try:
            actual = look()
        except OSError as error:
            actual = error
        if actual == expected:
            return
        if time.monotonic() > deadline:
            yield f"{place}: expected {expected!r}, got {actual!r}"
            return
        time.sleep(0.1)


def allocations_of(agent: Agent, job: str, status: str) -> list[str]:
    """Includes those of the job's children."""
    allocations = agent.call("/v1/allocations?task_states=false")
    return [each["ID"] for each in allocations if each["JobID"].partition("/")[0] == job and each["ClientStatus"] == status]


def check_completed(agent: Agent, completed: dict[str, int]) -> Iterator[str]:
    def counts() -> dict[str, int]:
        return {job: len(allocations_of(agent, job, "complete")) for job in completed}

    yield from await_value(completed, counts, "complete allocations")


def check_files(agent: Agent, script: str, completed: dict[str, int]) -> Iterator[str]:
    """Runs a script in a copy of the job `writer`, which has the stored image and volumes. Queued jobs get their node too."""
    make_node_eligible(agent)

    reader = agent.call("/v1/job/writer") | {"ID": "reader", "Name": "reader"}
    reader["TaskGroups"][0]["Tasks"][0]["Config"]["args"] = [script]
    agent.call("/v1/jobs", {"Job": reader})
    yield from check_completed(agent, completed)


def check_resumed(agent: Agent, files: dict[str, list[str]], completed: dict[str, int], volumes: dict[str, str]) -> Iterator[str]:
    """Lets the jobs that wait for the node go on. `files` has, by `JOB/PATH`, the text in each running allocation."""

    def texts(place: str) -> list[str]:
        job, _, path = place.partition("/")
        return [agent.call(f"/v1/client/fs/cat/{each}?path={path}").strip() for each in allocations_of(agent, job, "running")]

    def exported() -> dict[str, str]:
        return {volume: text for volume, text in volumes.items() if text in agent.call(f"/v1/client/volume/{volume}/export")}

    yield from await_value(volumes, exported, "texts in volumes")
    make_node_eligible(agent)
    yield from await_value(files, lambda: {place: texts(place) for place in files}, "files of running allocations")
    yield from check_completed(agent, completed)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("address")
    parser.add_argument("--restored", action="store_true", help="the state came from state.snap, without the client's files")
    options = parser.parse_args()

    # Not resolved: the link says which sample this is.
    sample = Path(__file__).parent
    answers = json.loads((sample / "answers.json").read_text())
    if options.restored:
        print("restored state: the client's files are not checked")
        answers = {path: answer for path, answer in answers.items() if not path.startswith("/v1/client/")}

    agent = Agent(options.address, has_acls="acl" in (sample / "agent.hcl").read_text().split())
    problems = list(check_answers(agent, answers))
    if (sample / "reader.json").exists() and not options.restored:
        problems += check_files(agent, **json.loads((sample / "reader.json").read_text()))
    if (sample / "resumed.json").exists() and not options.restored:
        problems += check_resumed(agent, **json.loads((sample / "resumed.json").read_text()))

    print(*problems, f"{len(answers)} answers checked, {len(problems)} problems", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
