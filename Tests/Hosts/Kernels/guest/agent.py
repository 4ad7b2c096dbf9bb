"""The guest's agent through its API, and jobs for it."""
import http.client
import json
import time

import remote
from steps import PATIENCE, Failure, eventually, expect, note, require, shell

ORDINARY_EVENTS = {"Received", "Task Setup", "Started", "Terminated", "Killing", "Killed", "Not Restarting"}

credentials = {}


def exchange(method, path, body):
    connection = http.client.HTTPConnection("127.0.0.1", 4646, timeout=PATIENCE)
    try:
        connection.request(method, "/v1/" + path, body and json.dumps(body), credentials)
        response = connection.getresponse()
        return response, response.read().decode()
    finally:
        connection.close()


def request(method, path, body=None):
    """The body and the index of an answer."""
    response, text = exchange(method, path, body)
    if response.status == 403:
        # This script is a system service, so it is an operator only through the CLI's socket. A new cluster needs a new token.
        credentials["X-Nomad-Token"] = json.loads(shell("serai acl token create -type management -json"))["SecretID"]
        response, text = exchange(method, path, body)
    require(response.status == 200, f"{method} /v1/{path}: {response.status} {text}")
    return text, response.getheader("X-Nomad-Index")


def get(path):
    return json.loads(request("GET", path)[0])


def watch(path, condition, seconds=PATIENCE):
    """The first answer to blocking queries that meets `condition`."""
    deadline, index = time.monotonic() + seconds, 0
    while True:
        text, index = request("GET", f"{path}?index={index}&wait=60s")
        answer = json.loads(text)
        if condition(answer):
            return answer
        require(time.monotonic() < deadline, f"after {seconds} s /v1/{path} is {text[:3000]}")


def await_node():
    eventually(lambda: watch("nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready"))


def task(driver, script, name="main", user="", memory=32, config=None, **fields):
    """A task that runs `script` in busybox's shell, with the driver `exec` or `docker`."""
    image = {"image": remote.IMAGE} if driver == "docker" else {}
    return {"Name": name, "Driver": driver, "User": user, "Resources": {"CPU": 10, "MemoryMB": memory},
            "Config": {"command": "/bin/busybox", "args": ["sh", "-c", script], **image, **(config or {})},
            "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}, **fields}


def volume(name):
    """The fields of a group and of a task that mount a host volume at /data."""
    return ({"Volumes": {name: {"Name": name, "Type": "host", "Source": name}}},
            {"VolumeMounts": [{"Volume": name, "Destination": "/data"}]})


def submit(name, kind, tasks, **fields):
    """Registers a job of one group. Nothing of it is tried twice, so that no failure is hidden."""
    group = {"Name": "group", "Tasks": tasks, "RestartPolicy": {"Attempts": 0, "Mode": "fail"},
             "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}, **fields}
    if kind == "service":
        group["Update"] = {"MaxParallel": 0}
    request("PUT", "jobs", {"Job": {"ID": name, "Type": kind, "TaskGroups": [group]}})


def events(allocation):
    return [f"{event['Type']}: {event['DisplayMessage']}" for state in (allocation["TaskStates"] or {}).values()
            for event in state["Events"]]


def log(allocation, name="main", stream="stdout"):
    return request("GET", f"client/fs/logs/{allocation['ID']}?task={name}&type={stream}&plain=true")[0].strip()


def account(allocation):
    """What explains an allocation's failure."""
    lines = events(allocation)
    for name in allocation["TaskStates"] or {}:
        try:
            lines.append(log(allocation, name, "stderr"))
        except Failure:
            pass
    return "\n".join(lines)


def ended(job):
    """The allocation of a batch job, once it has ended."""
    return watch(f"job/{job}/allocations", lambda found: found and found[0]["ClientStatus"] in ("complete", "failed"))[0]


def run(job, *tasks, **fields):
    """Runs a batch job, which must succeed. Returns its allocation."""
    submit(job, "batch", tasks, **fields)
    allocation = ended(job)
    if allocation["ClientStatus"] != "complete":
        raise Failure(account(allocation))
    for event in events(allocation):
        if event.partition(":")[0] not in ORDINARY_EVENTS and remote.IMAGE not in event:
            note(event)
    return allocation


def facts(allocation):
    """The lines `name=value` of the main task's output."""
    return dict(line.partition("=")[::2] for line in log(allocation).splitlines())


def expect_facts(allocation, **wanted):
    found = facts(allocation)
    wrong = [f"{name} is {found.get(name)!r}, not {value!r}" for name, value in wanted.items() if found.get(name) != value]
    if wrong:
        raise Failure("\n".join([*wrong, account(allocation)]))
    return found


def running(job, count=1, seconds=PATIENCE):
    """The allocations of a job, once all their tasks run."""
    def have_started(allocations):
        return len(allocations) >= count and all(
            each["ClientStatus"] != "pending" and all(state["State"] != "pending" for state in each["TaskStates"].values())
            for each in allocations)

    allocations = watch(f"job/{job}/allocations", have_started, seconds)
    expect(f"the number of allocations of {job}", len(allocations), count)
    for allocation in allocations:
        if allocation["ClientStatus"] != "running":
            raise Failure(account(allocation))
    return allocations


def stop(*jobs):
    for job in jobs:
        request("DELETE", f"job/{job}")
    for job in jobs:
        watch(f"job/{job}/allocations", lambda found: all(each["ClientStatus"] not in ("pending", "running") for each in found))


def stop_all():
    stop(*(job["ID"] for job in get("jobs") if job["Status"] != "dead"))
