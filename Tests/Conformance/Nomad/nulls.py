#!/usr/bin/env python3
"""Sends the same requests to Serai and to Nomad, and fails where Nomad answers an object or a list and Serai a null.

Nomad's clients follow such fields without a check, so a null makes them panic.
Needs root. Each agent runs in a network namespace that has no way out.
"""

import argparse
import json
import re
import sys
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
from compare import ADDRESS, NOMAD_CONFIGURATION, development_agent, enter_namespaces, get, wait_until  # noqa: E402

KINDS: dict[str, dict[str, Any]] = {
    "service": {"Type": "service", "Update": {"MinHealthyTime": 10**9, "HealthCheck": "task_states"}},
    "batch": {"Type": "batch"},
    "system": {"Type": "system"},
    "sysbatch": {"Type": "sysbatch"},
    "periodic": {"Type": "batch", "Periodic": {"Specs": ["@yearly"], "SpecType": "cron", "Enabled": True}},
    "parameterized": {"Type": "batch", "ParameterizedJob": {}},
    "blocked": {"Type": "service", "Constraints": [{"LTarget": "${node.class}", "Operand": "=", "RTarget": "none"}]},
}
JOB_READS: str = "/ /summary /versions?diffs=true /allocations /evaluations /deployments /deployment /scale /services /actions"
NODE_READS: str = "node/{id} node/{id}/allocations client/stats?node_id={id} client/metadata?node_id={id}"
ALLOCATION_READS: str = """allocation/{id} allocation/{id}/services client/allocation/{id}/checks client/allocation/{id}/stats
    client/fs/ls/{id} client/fs/stat/{id}?path=alloc"""
CLUSTER_READS: str = """jobs jobs?meta=true jobs/statuses allocations allocations?resources=true evaluations evaluations/count
    deployments nodes nodes?resources=true node/pools node/pool/default node/pool/default/nodes node/pool/default/jobs namespaces
    namespace/default services service/web vars var/a volumes?type=csi volumes?type=host volumes/claims plugins?type=csi
    scaling/policies regions status/peers agent/members agent/health agent/servers operator/raft/configuration
    operator/autopilot/configuration operator/autopilot/health operator/scheduler/configuration operator/keyring/keys"""
ACL_READS: str = "policies policy/p roles role/name/r tokens token/self auth-methods binding-rules"

# Nomad adds these to a job that has not set them. Serai answers with the job as it was written, as differences.md says.
# Nomad's diff also has a `Scaling` object for a group whose scaling has not changed.
ACCEPTED: re.Pattern[str] = re.compile(
    r"(Tasks\[]\.Identity|TaskGroups\[]\.(Constraints|Scaling\.Target|Objects)|(^|Job|Versions\[])\.Update)$"
)


def job(kind: str, seconds: str) -> dict[str, Any]:
    """A request with a small job, which is named as its kind."""
    config = {"command": "/bin/sleep", "args": [seconds]}
    task = {"Name": "t", "Driver": "raw_exec", "Config": config, "Resources": {"CPU": 20, "MemoryMB": 16}}
    group: dict[str, Any] = {"Name": "g", "Count": 1, "Tasks": [task]}
    if kind == "service":
        group["Networks"] = [{"DynamicPorts": [{"Label": "http"}]}]
        group["Services"] = [{"Name": "web", "Provider": "nomad", "PortLabel": "http"}]
        group["Scaling"] = {"Min": 0, "Max": 3}
    return {"Job": {"ID": kind, "TaskGroups": [group]} | KINDS[kind], "Diff": True}


class Answers(dict[str, Any]):
    """What an agent has answered, by a label that is the same for every agent."""

    token: str = ""

    def ask(self, path: str, body: Any = None, label: str = "", method: str | None = None, **names: str) -> Any:
        """Sends a request to `path`, with `names` filled in. A refusal is recorded as text."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{ADDRESS}/v1/{path.format(**names)}", data, {"X-Nomad-Token": self.token}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
                value = json.loads(answer.read() or "null")
        except urllib.error.HTTPError as error:
            value = f"{error.code}: {error.read().decode()}"
        self[f"{request.get_method()} {path} {label}".strip()] = value
        return value


def ask_about_job(answers: Answers, kind: str) -> None:
    """Plans, registers and reads a job, and reads an evaluation and an allocation of it."""
    answers.ask("validate/job", job(kind, "600"), kind)
    answers.ask(f"job/{kind}/plan", job(kind, "600"), "new")
    answers.ask("jobs", job(kind, "600"), kind)
    if kind in ("service", "batch", "system", "sysbatch"):
        if not wait_until(lambda: any(each["ClientStatus"] == "running" for each in get(f"/v1/job/{kind}/allocations")), 90):
            sys.exit(f"the {kind} job does not run: {answers[f'POST jobs {kind}']}")
        for path in ALLOCATION_READS.split():
            answers.ask(path, label=kind, id=get(f"/v1/job/{kind}/allocations")[0]["ID"])
    answers.ask(f"job/{kind}/plan", job(kind, "600"), "unchanged")
    answers.ask(f"job/{kind}/plan", job(kind, "601"), "changed")
    answers.ask(f"job/{kind}/plan", job(kind, "601") | {"Diff": False}, "without a diff")
    for path in JOB_READS.split():
        answers.ask(f"job/{kind}{path}".rstrip("/"))
    for evaluation in sorted(get(f"/v1/job/{kind}/evaluations") or [], key=lambda each: each["CreateIndex"])[:1]:
        for path in ("evaluation/{id}?related=true", "evaluation/{id}/allocations"):
            answers.ask(path, label=kind, id=evaluation["ID"])


def has_leader() -> bool:
    """All that an agent with ACLs says without a token."""
    return bool(get("/v1/status/leader"))


def answers_of(program: Path, configuration: str) -> Answers:
    """Does the same work on a fresh agent of either program."""
    answers = Answers()
    with development_agent(program, configuration):
        for path in CLUSTER_READS.split():
            answers.ask(path, label="of an empty cluster")
        for kind in KINDS:
            ask_about_job(answers, kind)
        answers.ask("jobs/parse", {"JobHCL": 'job "a" {\n group "g" {\n task "t" {\n driver = "exec"\n}\n}\n}', "Canonicalize": True})
        answers.ask("job/parameterized/dispatch", {})
        answers.ask("job/periodic/periodic/force", {})
        answers.ask("job/service/scale", {"Count": 2, "Target": {"Group": "g"}})
        answers.ask("var/a", {"Items": {"k": "v"}}, method="PUT")
        for text in ("se", "nothing"):
            answers.ask("search", {"Prefix": text, "Context": "all"}, text)
            answers.ask("search/fuzzy", {"Text": text, "Context": "all"}, text)
        for path in CLUSTER_READS.split() + ["job/service/scale", "job/service/versions?diffs=true"]:
            answers.ask(path, label="after the changes")
        for path in ("deployment/{id}", "deployment/allocations/{id}"):
            answers.ask(path, id=get("/v1/job/service/deployment")["ID"])
        answers.ask("scaling/policy/{id}", id=get("/v1/scaling/policies")[0]["ID"])

        node = get("/v1/nodes")[0]["ID"]
        for path in NODE_READS.split():
            answers.ask(path, id=node)
        answers.ask("node/{id}/drain", {"DrainSpec": {"Deadline": 10**12}}, id=node)
        answers.ask("node/{id}", label="draining", id=node)
        for kind in KINDS:
            answers.ask(f"job/{kind}", method="DELETE")

    with development_agent(program, configuration + "acl { enabled = true }\n", is_ready=has_leader):
        if not wait_until(lambda: isinstance(answers.ask("acl/bootstrap", {}), dict), 60):
            sys.exit(f"{program} does not bootstrap")
        answers.token = answers["POST acl/bootstrap"]["SecretID"]
        answers.ask("acl/policy/p", {"Name": "p", "Rules": 'node { policy = "read" }'})
        answers.ask("acl/role", {"Name": "r", "Policies": [{"Name": "p"}]})
        answers.ask("acl/token", {"Type": "client", "Policies": ["p"]})
        for path in ACL_READS.split():
            answers.ask("acl/" + path)
    return answers


def fields(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Every value in an answer with its path. The elements of a list share one path."""
    yield path, value
    if isinstance(value, dict):
        for key, member in value.items():
            yield from fields(member, f"{path}.{key}")
    elif isinstance(value, list):
        for element in value:
            yield from fields(element, path + "[]")


def nulls(ours: Any, theirs: Any) -> set[str]:
    """The paths at which Nomad always has an object or a list, and Serai a null."""
    occurrences = Counter(path for path, _ in fields(theirs))
    filled = Counter(path for path, value in fields(theirs) if isinstance(value, dict | list))

    def is_always_filled(path: str) -> bool:
        # Nomad leaves some fields out where they are empty, so the count is held against that of their records.
        return filled[path] >= max(occurrences[path.rpartition(".")[0]], 1)

    return {path for path, value in fields(ours) if value is None and is_always_filled(path) and not ACCEPTED.search(path)}


def main() -> int:
    """Prints each null with the requests that were answered with it."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("serai", type=Path)
    parser.add_argument("--nomad", type=Path, required=True)
    parser.add_argument("--cgroup-parent", default="serai-conformance")
    arguments = parser.parse_args()
    enter_namespaces()

    ours = answers_of(arguments.serai, f'client {{\n cpu_total_compute = 100000\n cgroup_parent = "{arguments.cgroup_parent}"\n}}\n')
    theirs = answers_of(arguments.nomad, NOMAD_CONFIGURATION)

    faults = [
        f"{request}: {path or 'the answer'} is null" for request in theirs for path in sorted(nulls(ours.get(request), theirs[request]))
    ]
    print("\n".join(faults) or f"no null in {len(theirs)} answers")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
