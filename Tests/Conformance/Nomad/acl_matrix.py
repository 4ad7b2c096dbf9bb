#!/usr/bin/env python3
"""Sends the same requests with the same policies to Serai and to Nomad, and compares what each allows. Needs root.

A cell is "deny", "allow", or "hide" for a list that leaves the test's object out. The exit status is 1 if the two differ in
a cell that DIFFERENCES does not explain, or if an entry of DIFFERENCES explains nothing.
"""

import contextlib
import http.client
import json
import re
import sys
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks"))
from agents import PORT, ROOT_TOKEN, Agent, argument_parser, busybox_job, enter_namespaces, running_agent  # noqa: E402

Matrix = dict[tuple[str, str], str]

# How Nomad refuses with another status than 403.
REFUSALS: str = "Permission denied|^Unknown allocation|missing secret id"
NOBODY: str = "11111111-2222-4333-8444-555555555555"
CAPABILITIES: list[str] = """
    list-jobs parse-job read-job submit-job dispatch-job read-logs read-fs alloc-exec alloc-node-exec alloc-lifecycle
    csi-register-plugin csi-write-volume csi-read-volume csi-list-volume csi-mount-volume host-volume-create
    host-volume-register host-volume-read host-volume-write host-volume-delete list-scaling-policies read-scaling-policy
    read-job-scaling scale-job register-job revert-job deregister-job purge-job evaluate-job plan-job tag-job-version
    stable-job fail-deployment pause-deployment promote-deployment unblock-deployment cancel-deployment
    set-alloc-health-deployment gc-allocation pause-allocation force-periodic-job delete-service-registration
""".split()

# Deliberate differences, as docs/reference/differences.md lists them: patterns for the request and the caller, Serai's cells, and the reason.
DIFFERENCES: list[tuple[str, str, str, str]] = [
    (r"^GET evaluation/.*namespace=default", "", "allow", "only the object's own namespace counts"),
    (r"^GET event/stream(\?topic=NodePool)?$", "", "allow", "all topics and node pools are filtered, not only for management"),
    (r"^PUT search vars", "", "allow|hide|deny", "a search for variables follows variables:list"),
    (r"^PUT search node_pools", "node_pool delete", "deny", "a search for node pools needs node_pool:read"),
    (r"^GET volumes\?type=host", "", "deny", "the list of host volumes is refused, not empty"),
    (r"^GET metrics", "unknown token", "deny", "metrics look at the token"),
    (r"^PUT agent/join", "", "deny", "joining needs agent:write"),
]


def policies() -> dict[str, list[str]]:
    """The rules of each caller's policies."""

    def space(body: str, name: str = "prod") -> str:
        return f'namespace "{name}" {{ {body} }}\n'

    def paths(*rules: tuple[str, str], name: str = "prod") -> str:
        blocks = " ".join(f'path "{path}" {{ capabilities = ["{capability}"] }}' for path, capability in rules)
        return space(f"variables {{ {blocks} }}", name)

    read, write, deny = (f'policy = "{word}"' for word in ("read", "write", "deny"))
    found = {name: [space(f'capabilities = ["{name}"]')] for name in CAPABILITIES}
    found |= {f"namespace {word}": [space(f'policy = "{word}"')] for word in ("read", "write", "scale", "deny")}
    for kind in ("node", "agent", "operator", "plugin", "quota", 'node_pool "gpu"', 'node_pool "*"'):
        found |= {f"{kind} {word}": [f'{kind} {{ policy = "{word}" }}'] for word in ("read", "write", "deny")}
    for name in ("snapshot-save", "keyring-read", "keyring-rotate", "keyring-delete"):
        found[f"operator {name}"] = [f'operator {{ capabilities = ["{name}"] }}']
    found |= {f"variables {word}": [paths(("app/*", word))] for word in ("list", "read", "write", "destroy", "deny")}
    for word in ("read", "write", "deny"):
        found[f"host_volume {word}"] = [space(write), f'host_volume "da*" {{ policy = "{word}" }}']
    return found | {
        "plugin list": ['plugin { policy = "list" }'],
        "node_pool delete": ['node_pool "g*" { capabilities = ["delete"] }'],
        "pool, nodes and jobs": [f'node_pool "*" {{ {read} }}', f"node {{ {read} }}", space(read)],
        "other namespace": [space(write, "default") + paths(("*", "read"), name="default")],
        "glob": [space(write, "p*d")],
        "exact before glob": [space(write, "*") + space(read)],
        "empty rule before glob": [space(write, "*") + space("")],
        "closest glob": [space(deny, "*") + space(write, "p*") + space(read, "pro*")],
        "equally close globs": [space(write, "*od") + space(read, "pr*")],
        "equally close globs, other order": [space(read, "pr*") + space(write, "*od")],
        "deny first": [space(write), space(deny)],
        "node deny first": [f"node {{ {write} }}", f"node {{ {deny} }}"],
        "operator deny first": [f"operator {{ {write} }}", f"operator {{ {deny} }}"],
        "union": [space('capabilities = ["list-jobs"]'), space('capabilities = ["read-job"]')],
        "node exec": [space('capabilities = ["alloc-exec", "alloc-node-exec"]')],
        "closest path": [paths(("*", "read"), ("app/d*", "deny"))],
        "variables by glob": [paths(("*", "read"), name="*")],
        "variables in a denied namespace": [paths(("*", "read")), space(deny)],
        "JSON": [json.dumps({"namespace": {"prod": {"policy": "read"}}, "agent": {"policy": "read"}})],
    }


@dataclass(frozen=True)
class Request:
    """One row of the matrix. `shows` is what the answer of a list contains unless the object is hidden."""

    line: str
    body: Any = None
    shows: str = ""
    note: str = ""

    @property
    def name(self) -> str:
        return f"{self.line} {self.note}".strip()


def job(name: str, kind: str = "service", **group: Any) -> dict[str, Any]:
    """A job in namespace prod with one raw_exec task; `group` adds to its group."""
    made = busybox_job(name, ["sleep", "3600"] if kind == "service" else ["true"], kind) | {"Namespace": "prod"}
    made["TaskGroups"][0]["Tasks"][0]["Driver"] = "raw_exec"
    made["TaskGroups"][0] |= group
    return made


def requests() -> list[Request]:
    """Every row. Writes are harmless or fail after the check; those that remove the test's objects come last."""
    idle = job("idle", Count=0)
    rows = [Request(f"GET {path}", shows=shows) for path, shows in {
        "jobs": "web", "jobs?namespace=*": "web", "jobs/statuses": "web", "allocations": "web",
        "allocations?namespace=*": "web", "evaluations": "web", "evaluations?namespace=*": "web", "deployments": "web",
        "deployments?namespace=*": "web", "services": "front", "services?namespace=*": "front", "service/front": "front",
        "scaling/policies": "web", "scaling/policies?namespace=*": "web", "vars": "app/db", "vars?namespace=*": "app/db",
        "namespaces": "prod", "node/pools": "gpu", "node/pool/default/jobs": "web", "node/{node}/allocations": "web",
        "acl/policies": "unused", "acl/roles": "unused", "evaluation/{eval}/allocations": "web",
        "deployment/allocations/{deployment}": "web",
    }.items()]
    rows += [Request(f"GET job/web{tail}") for tail in (
        "", "/allocations", "/evaluations", "/deployments", "/deployment", "/summary", "/versions", "/services",
        "/actions", "/scale", "/submission?version=0")]
    rows += [Request(f"GET {path}") for path in """
        evaluations/count evaluation/{eval} evaluation/{eval}?namespace=default deployment/{deployment} allocation/{alloc}
        allocation/{alloc}?namespace=default allocation/{alloc}/services allocation/{alloc}/checks scaling/policy/{policy}
        client/fs/ls/{alloc} client/fs/ls/{alloc}?namespace=default client/fs/stat/{alloc}?path=alloc
        client/fs/cat/{alloc}?path=alloc/logs/task.stdout.0 client/fs/logs/{alloc}?task=task&type=stdout&plain=true
        client/fs/readat/{alloc}?path=alloc/logs/task.stdout.0&offset=0&limit=1 client/allocation/{alloc}/stats
        client/allocation/{alloc}/exec?task=task&command=["/bin/echo"] client/stats client/metadata
        nodes node/{node} node/pool/gpu node/pool/gpu/nodes namespace/prod var/app/db agent/self agent/members agent/servers
        agent/health agent/host agent/schedulers agent/schedulers/config status/leader status/peers regions metrics
        operator/raft/configuration operator/scheduler/configuration operator/autopilot/configuration
        operator/autopilot/health operator/keyring/keys operator/snapshot volumes?type=csi volumes?type=host plugins?type=csi
        plugin/csi/none volume/csi/none acl/tokens acl/token/self acl/policy/unused acl/policy/self acl/role/name/unused
        acl/auth-methods acl/binding-rules event/stream event/stream?topic=Job event/stream?topic=Allocation
        event/stream?topic=Service event/stream?topic=Node event/stream?topic=NodePool event/stream?topic=ACLToken
    """.split()]
    for context, prefix, shows in [("jobs", "we", "web"), ("allocs", "", "{alloc}"), ("nodes", "", "{node}"),
                                   ("vars", "app", "app/db"), ("namespaces", "pr", "prod"), ("node_pools", "gp", "gpu"),
                                   ("all", "we", "web")]:
        rows.append(Request("PUT search", {"Prefix": prefix, "Context": context}, shows, context))
    rows.append(Request("PUT search/fuzzy", {"Text": "we", "Context": "jobs"}, "web"))
    for note, is_read_only in (("read-only volume", True), ("volume", False)):
        volume = {"Name": "v", "Type": "host", "Source": "data", "ReadOnly": is_read_only}
        rows.append(Request("PUT jobs", {"Job": job("mounts", Count=0, Volumes={"v": volume})}, note=note))
    deployment = {"DeploymentID": "{deployment}"}
    writes: dict[str, Any] = {
        "jobs": {"Job": idle}, "job/idle": {"Job": idle}, "job/idle/plan": {"Job": idle}, "validate/job": {"Job": idle},
        "jobs/parse": {"JobHCL": 'job "x" {}'}, "job/idle/evaluate": {"JobID": "idle"},
        "job/idle/revert": {"JobID": "idle", "JobVersion": 99}, "job/idle/stable": {"JobID": "idle", "Stable": True},
        "job/idle/versions/t/tag": {"Version": 0}, "job/idle/dispatch": {}, "job/idle/periodic/force": {},
        "job/idle/scale": {"Target": {"Group": "group"}, "Message": "m"}, "allocation/{ended}/stop": {},
        "client/allocation/{ended}/restart": {}, "client/allocation/{ended}/signal": {"Signal": "SIGCONT"},
        "deployment/fail/{deployment}": deployment, "deployment/pause/{deployment}": deployment,
        "deployment/promote/{deployment}": deployment | {"All": True}, "deployment/unblock/{deployment}": deployment,
        "deployment/allocation-health/{deployment}": deployment | {"HealthyAllocationIDs": ["{alloc}"]},
        "node/{node}/eligibility": {"Eligibility": "eligible"}, "node/{node}/drain": {"MarkEligible": True},
        "node/{node}/evaluate": {}, f"node/{NOBODY}/purge": {},
        "node/pools": {"Name": "gpu"}, "node/pool/gpu": {"Name": "gpu"}, "namespace/prod": {"Name": "prod"},
        "var/app/new": {"Items": {"a": "b"}}, "agent/force-leave?node=none": {}, "agent/join?address=127.0.0.1:1": {},
        "agent/servers?address=127.0.0.1:4647": {}, "operator/scheduler/configuration?cas=1": {},
        "operator/autopilot/configuration?cas=1": {}, "operator/keyring/rotate": {},
        f"operator/raft/transfer-leadership?id={NOBODY}": {}, "system/reconcile/summaries": {},
        "acl/token": {"Type": "management"}, "acl/token/onetime": {}, "acl/role": {"Name": "unused", "Policies": [{"Name": "unused"}]},
        "acl/policy/new": {"Name": "new", "Rules": 'node { policy = "read" }'},
    }
    rows += [Request(f"PUT {path}", body) for path, body in writes.items()]
    rows += [Request(f"DELETE {path}") for path in (
        "job/idle/versions/none/tag", "job/none", "job/none?purge=true", "service/front/none", "var/app/none",
        "node/pool/gone", "namespace/none", f"operator/raft/peer?id={NOBODY}", f"operator/keyring/key/{NOBODY}",
        "acl/policy/none", f"acl/token/{NOBODY}", f"acl/role/{NOBODY}")]
    rows.append(Request("POST client/metadata", {"Meta": {"rack": "one"}}))
    rows.append(Request("DELETE evaluations", {"EvalIDs": [NOBODY]}))
    return rows + [Request(line) for line in ("GET client/allocation/{alloc}/gc", "PUT client/gc", "PUT system/gc")]


def prepare(agent: Agent) -> tuple[dict[str, str], dict[str, str]]:
    """Creates the objects and the tokens. Returns the objects' ids and each caller's secret."""
    agent.call("PUT", "/v1/namespace/prod", {"Name": "prod"})
    agent.call("PUT", "/v1/node/pools", {"Name": "gpu"})
    agent.call("PUT", "/v1/var/app/db?namespace=prod", {"Items": {"password": "x"}})
    agent.call("PUT", "/v1/acl/policy/unused", {"Name": "unused", "Rules": 'node { policy = "read" }'})
    agent.call("PUT", "/v1/acl/role", {"Name": "unused", "Policies": [{"Name": "unused"}]})
    web = job("web", Services=[{"Name": "front", "Provider": "nomad"}], Scaling={"Min": 0, "Max": 2})
    web["TaskGroups"][0]["Update"] = {"MinHealthyTime": 1_000_000, "HealthCheck": "task_states"}
    for each in (web, job("idle", Count=0), job("once", "batch")):
        agent.call("PUT", "/v1/jobs", {"Job": each, "Submission": {"Source": "job", "Format": "hcl2"}})

    def get(path: str) -> Any:
        return agent.call("GET", f"/v1/{path}?namespace=prod")

    agent.require("web is deployed", lambda: (get("job/web/deployment") or {}).get("Status") == "successful")
    agent.require("once has ended", lambda: get("job/once")["Status"] == "dead")
    allocation = get("job/web/allocations")[0]
    ids = {
        "alloc": allocation["ID"], "eval": allocation["EvalID"], "node": allocation["NodeID"],
        "deployment": get("job/web/deployment")["ID"], "ended": get("job/once/allocations")[0]["ID"],
        "policy": get("scaling/policies")[0]["ID"],
    }
    secrets = {"management": ROOT_TOKEN, "no token": "", "unknown token": NOBODY}
    for number, (caller, texts) in enumerate(policies().items()):
        names = [f"p{number}-{place}" for place in range(len(texts))]
        for name, text in zip(names, texts):
            agent.call("PUT", f"/v1/acl/policy/{name}", {"Name": name, "Rules": text})
        secrets[caller] = agent.call("PUT", "/v1/acl/token", {"Type": "client", "Policies": names})["SecretID"]
    return ids, secrets


def send(request: Request, ids: dict[str, str], secret: str) -> tuple[int, str]:
    """The status and the body, or the beginning of a stream."""
    method, path = filled(request.line, ids).split(" ")
    if "namespace=" not in path:
        path += ("&" if "?" in path else "?") + "namespace=prod"
    headers = {"X-Nomad-Token": secret} if secret else {}
    if "/exec" in path:
        headers |= {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                    "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}
    body = None if request.body is None else filled(json.dumps(request.body), ids)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)) as connection:
        connection.request(method, f"/v1/{path}", body, headers)
        socket = connection.sock
        response = connection.getresponse()
        if response.status == 101 or (response.status == 200 and "event/stream" in path):
            # Nomad refuses after the status: an exec session in its first frame, an event stream by silence.
            socket.settimeout(2)
            with contextlib.suppress(TimeoutError):
                if first := response.fp.read1():
                    return response.status, first.decode(errors="replace")
            return (101 if response.status == 101 else 403), ""
        return response.status, response.read().decode(errors="replace")


def filled(text: str, ids: dict[str, str]) -> str:
    """`text` with the id of each object in place of its name in braces."""
    return re.sub(r"\{(\w+)\}", lambda match: ids[match[1]], text)


def measure(program: Path) -> Matrix:
    """The cell of each request and caller."""
    matrix: Matrix = {}
    with running_agent(program, 'plugin "raw_exec" {\n config {\n enabled = true\n }\n}', has_acls=True) as agent:
        ids, secrets = prepare(agent)
        for request in requests():
            with ThreadPoolExecutor(40 if "event/stream" in request.line else 1) as pool:
                answers = dict(zip(secrets, pool.map(partial(send, request, ids), secrets.values())))
            for caller, (status, text) in answers.items():
                # Nomad pretends that some objects do not exist.
                is_concealed = status == 404 and answers["management"][0] != 404 and request.line.startswith("GET")
                is_denied = status == 403 or is_concealed or bool(re.search(REFUSALS, text[:200]))
                matrix[request.name, caller] = (
                    "deny" if is_denied else "allow" if filled(request.shows, ids) in text else "hide")
        for name in ("web", "once"):
            agent.call("DELETE", f"/v1/job/{name}?namespace=prod")
        agent.require("web has stopped", lambda: all(
            each["ClientStatus"] != "running" for each in agent.call("GET", "/v1/allocations?namespace=prod")))
    return matrix


def compare(serai: Matrix, nomad: Matrix) -> bool:
    """Prints the differences, and returns whether they are exactly the expected ones."""
    unexplained: dict[str, list[str]] = defaultdict(list)
    explained: dict[str, int] = {reason: 0 for *_, reason in DIFFERENCES}
    for (request, caller), ours in serai.items():
        if ours == nomad[request, caller]:
            continue
        for requests_pattern, callers_pattern, cell, reason in DIFFERENCES:
            if re.search(requests_pattern, request) and re.search(callers_pattern, caller) and ours in cell.split("|"):
                explained[reason] += 1
                break
        else:
            unexplained[f"{request}: Serai {ours}, Nomad {nomad[request, caller]}"].append(caller)
    for line, callers in unexplained.items():
        print(f"DIFFERENT {line} for {len(callers)}: {'; '.join(callers[:8])}")
    for reason, count in explained.items():
        print(f"{count:5} {reason}")
    same = sum(ours == nomad[key] for key, ours in serai.items())
    print(f"{len({key[0] for key in serai})} requests x {len({key[1] for key in serai})} callers: {same} of {len(serai)} cells are equal")
    return not unexplained and all(explained.values())


def main() -> int:
    parser = argument_parser(__doc__)
    arguments = parser.parse_args()
    if not arguments.nomad:
        parser.error("--nomad is required")
    enter_namespaces()
    return 0 if compare(measure(arguments.programs / "serai"), measure(arguments.nomad)) else 1


if __name__ == "__main__":
    sys.exit(main())
