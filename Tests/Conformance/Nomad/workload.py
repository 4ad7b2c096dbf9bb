"""The work that telemetry.py gives to each agent: a little of everything that happens in a cluster."""

import contextlib
import http.client
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks"))
from agents import PORT, Agent, APIError, busybox_job  # noqa: E402

Step = tuple[str, Callable[[], object]]


def job(name: str, script: str, kind: str = "service", **group: Any) -> dict[str, Any]:
    """A job whose one task runs a shell script, and is neither restarted nor rescheduled; `group` adds to its group."""
    made = busybox_job(name, ["sh", "-c", script], kind)
    once = {"RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
    made["TaskGroups"][0] |= once | group
    return made


def web(version: str) -> dict[str, Any]:
    """A service whose updates begin with a canary."""
    update = {"MaxParallel": 1, "Canary": 1, "MinHealthyTime": 10**8, "HealthCheck": "task_states"}
    return job(
        "web", f"exec /bin/busybox sleep 360{version}", Update=update, Meta={"team": "shop"},
        Networks=[{"DynamicPorts": [{"Label": "http"}]}], Scaling={"Min": 0, "Max": 4},
        Services=[{"Name": "front", "PortLabel": "http", "Provider": "nomad"}])


def text(agent: Agent, path: str, method: str = "GET") -> str:
    """The body of an answer that need not be JSON."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)) as connection:
        connection.request(method, path, headers=agent.headers)
        response = connection.getresponse()
        body = response.read().decode()
    if response.status >= 300:
        raise APIError(f"{method} {path}: {response.status} {body}")
    return body


def steps(agent: Agent) -> Iterator[Step]:
    """Each step by name. The caller runs one before it asks for the next; a step returns when its effects are over."""

    def put(path: str, body: Any = None) -> Any:
        return agent.call("PUT", f"/v1/{path}", body)

    def get(path: str) -> Any:
        return agent.call("GET", f"/v1/{path}")

    def delete(path: str) -> Any:
        return text(agent, f"/v1/{path}", "DELETE")

    def run(made: dict[str, Any], status: str, count: int = 1) -> None:
        agent.register(made)
        agent.wait_for_allocations(made["ID"], status, count)

    def deployment_is(description: str) -> None:
        agent.require(description, lambda: description in (get("job/web/deployment") or {}).get("StatusDescription", ""))

    def running(name: str) -> list[str]:
        return [each["ID"] for each in get(f"job/{name}/allocations") if each["ClientStatus"] == "running"]

    def settle(name: str, count: int) -> None:
        agent.require(f"{count} of {name} run", lambda: len(running(name)) == count)

    node = get("nodes")[0]["ID"]
    yield "register a service", lambda: (run(web("0"), "Running"), deployment_is("completed"))
    yield "update it", lambda: (agent.register(web("1")), deployment_is("promotion"), agent.require(
        "the canary is healthy", lambda: get("job/web/deployment")["TaskGroups"]["group"]["HealthyAllocs"] == 1))
    deployment = get("job/web/deployment")["ID"]
    for name, pause in (("pause", True), ("resume", False)):
        yield name, lambda pause=pause: put(f"deployment/pause/{deployment}", {"DeploymentID": deployment, "Pause": pause})
    yield "promote", lambda: (put(f"deployment/promote/{deployment}", {"DeploymentID": deployment, "All": True}),
                              deployment_is("completed"), settle("web", 1))
    yield "scale", lambda: (put("job/web/scale", {"Count": 2, "Target": {"Group": "group"}}), settle("web", 2),
                            deployment_is("completed"))
    yield "tag a version", lambda: put("job/web/versions/first/tag", {"Version": 0})
    yield "mark it stable", lambda: put("job/web/stable", {"JobID": "web", "JobVersion": 0, "Stable": True})
    stopped = running("web")[0]
    yield "stop an allocation", lambda: (put(f"allocation/{stopped}/stop"), agent.require(
        "it is replaced", lambda: stopped not in running("web") and len(running("web")) == 2))
    yield "evaluate", lambda: put("job/web/evaluate", {"JobID": "web"})
    yield "complete", lambda: run(job("done", "true", "batch"), "Complete")
    restart = {"Attempts": 1, "Delay": 10**8, "Interval": 10**12, "Mode": "fail"}
    later = {"Attempts": 1, "Interval": 10**13, "Delay": 10**12, "DelayFunction": "constant", "Unlimited": False}
    yield "fail", lambda: run(job("fails", "exit 1", "batch", RestartPolicy=restart, ReschedulePolicy=later), "Failed")
    hog = "/bin/busybox sleep 1; exec /bin/busybox dd if=/dev/zero of=/dev/null bs=256M count=1"
    yield "run out of memory", lambda: run(job("hog", hog, "batch"), "Failed")
    large = job("large", "true", "batch")
    large["TaskGroups"][0]["Tasks"][0]["Resources"] = {"CPU": 10**6, "MemoryMB": 10**6}
    yield "block", lambda: (run(large, "Queued"), agent.require(
        "it is blocked", lambda: any(each["Status"] == "blocked" for each in get("job/large/evaluations"))))
    yield "register a parameterized job", lambda: agent.register(job("asked", "true", "batch") | {"ParameterizedJob": {}})
    yield "dispatch", lambda: agent.wait_for_allocations(put("job/asked/dispatch", {})["DispatchedJobID"], "Complete", 1)
    yearly = {"Periodic": {"Enabled": True, "SpecType": "cron", "Spec": "0 0 29 2 *"}}
    yield "register a periodic job", lambda: agent.register(job("timed", "true", "batch") | yearly)
    yield "force it", lambda: agent.wait_for_allocations(
        get(f"evaluation/{put('job/timed/periodic/force')['EvalID']}")["JobID"], "Complete", 1)
    for name in ("ineligible", "eligible"):
        yield name, lambda name=name: put(f"node/{node}/eligibility", {"NodeID": node, "Eligibility": name})
    yield "add a pool", lambda: put("node/pool/gpu", {"Name": "gpu"})
    yield "add a namespace", lambda: put("namespace/prod", {"Name": "prod"})
    yield "add a variable", lambda: put("var/app/db", {"Items": {"password": "secret"}})
    yield "add a policy", lambda: put("acl/policy/reader", {"Name": "reader", "Rules": 'node { policy = "read" }'})
    yield "add a role", lambda: put("acl/role", {"Name": "readers", "Policies": [{"Name": "reader"}]})
    yield "add a token", lambda: put("acl/token", {"Name": "reader", "Type": "client", "Policies": ["reader"]})
    method = {"Name": "sso", "Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "1h",
              "Config": {"JWKSURL": "http://127.0.0.1:4646/.well-known/jwks.json"}}
    yield "add an auth method", lambda: put("acl/auth-method", method)
    yield "add a binding rule", lambda: put("acl/binding-rule", {"AuthMethod": "sso", "BindType": "management"})
    token = next(each["AccessorID"] for each in get("acl/tokens") if each["Name"] == "reader")
    volume = {"Name": "data", "PluginID": "mkdir", "NodeID": node,
              "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}
    yield "add a host volume", lambda: (put("volume/host/create", {"Volume": volume}), agent.require(
        "it is ready", lambda: get("volumes?type=host")[0]["State"] == "ready"))

    allocation = running("web")[0]
    evaluation = get("job/web/evaluations")[0]["ID"]
    reads = f"""
        jobs job/web job/web/versions job/web/allocations job/web/evaluations job/web/deployments job/web/summary job/web/scale
        allocations allocation/{allocation} evaluations evaluation/{evaluation} evaluation/{evaluation}/allocations deployments
        deployment/{deployment} deployment/allocations/{deployment} node/{node} node/{node}/allocations namespaces
        namespace/prod node/pools node/pool/gpu node/pool/default/jobs node/pool/default/nodes scaling/policies
        acl/policies acl/policy/reader acl/token/{token} acl/token/self acl/roles vars var/app/db services service/front
        plugins?type=csi volumes?type=csi client/stats client/allocation/{allocation}/stats client/fs/ls/{allocation}
        status/leader
    """
    yield "read", lambda: ([get(path) for path in reads.split()], put("job/web/plan", {"Job": web("2")}),
                           put("validate/job", {"Job": web("2")}), put("search", {"Prefix": "w", "Context": "jobs"}))
    role, host_volume = get("acl/roles")[0]["ID"], get("volumes?type=host")[0]["ID"]
    rule = get("acl/binding-rules")[0]["ID"]
    for name, path in {"binding rule": f"acl/binding-rule/{rule}", "auth method": "acl/auth-method/sso",
                       "token": f"acl/token/{token}", "role": f"acl/role/{role}", "policy": "acl/policy/reader",
                       "variable": "var/app/db", "namespace": "namespace/prod", "pool": "node/pool/gpu",
                       "host volume": f"volume/host/{host_volume}"}.items():
        yield f"delete the {name}", lambda path=path: delete(path)
    yield "purge a job", lambda: delete("job/done?purge=true")
    yield "scrape", lambda: None
    yield "drain", lambda: (put(f"node/{node}/drain", {"NodeID": node, "DrainSpec": {"Deadline": -1}}), settle("web", 0),
                            agent.require("the drain is over", lambda: not get(f"node/{node}")["Drain"]))
    yield "stop a job", lambda: delete("job/web")
    yield "collect garbage", lambda: (put("system/gc"), agent.require(
        "hog is gone", lambda: "hog" not in [each["ID"] for each in get("jobs")]))
