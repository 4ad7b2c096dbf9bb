"""Turns the answers of the API into a ClusterView."""

from api import API
from cluster import VARIABLE
from history import GROUPS, Record

REVISION_ATTRIBUTE: str = "${node.unique.name}"


class ViewReader:
    """Asks for the lists each time, and for a whole job or allocation only when it has changed."""

    def __init__(self, has_health: bool, volume: str | None) -> None:
        self._volume: str | None = volume
        self._has_health: bool = has_health
        self._details: dict[tuple[str, int], Record] = {}

    def read(self, api: API) -> Record:
        """A view without its time. The state may change between the requests."""
        nodes = api.get("nodes")
        jobs = api.get("jobs")
        allocations = sorted(api.get("allocations?task_states=false"), key=_creation)
        deployments = sorted(api.get("deployments"), key=_creation)
        health = {entry["JobID"]: entry for entry in api.get("jobs/health")} if self._has_health else {}
        value = int(api.get(f"var/{VARIABLE}")["Items"]["value"])

        views: list[Record] = []
        for job in jobs:
            view = _job(job, self._detail(api, "job", job), health.get(job["ID"], {}))
            view["Allocations"] = [_allocation(each, self._detail(api, "allocation", each)) for each in _of(job, allocations)]
            view["Deployments"] = [_deployment(each) for each in _of(job, deployments)]
            views.append(view)

        whole = {"Nodes": sorted(map(_node, nodes), key=lambda node: node["Number"]), "Jobs": views, "Value": value}
        return whole | {"VolumeNode": self._volume_node(api, nodes)}

    def _volume_node(self, api: API, nodes: list[Record]) -> int | None:
        """The node on which jobs can have the dynamic volume."""
        if self._volume is None:
            return None

        volume = api.get(f"volume/host/{self._volume}")
        if volume["State"] != "ready" or (volume.get("Move") or {}).get("Phase") == "switching":
            return None
        return next((_node_number(node["Name"]) for node in nodes if node["ID"] == volume["NodeID"]), None)

    def _detail(self, api: API, kind: str, stub: Record) -> Record:
        key = (stub["ID"], stub["ModifyIndex"])
        if key in self._details:
            return self._details[key]

        # It may be newer than the stub, whose index a restored snapshot can bring back.
        detail: Record = api.get(f"{kind}/{stub['ID']}")
        self._details[detail["ID"], detail["ModifyIndex"]] = detail
        return detail


def _creation(entry: Record) -> tuple[int, str]:
    return entry["CreateIndex"], entry["ID"]


def _of(job: Record, entries: list[Record]) -> list[Record]:
    """Leaves out the entries of a purged job that had the same name."""
    return [entry for entry in entries if entry["JobID"] == job["ID"] and entry["CreateIndex"] >= job["CreateIndex"]]


def _revision(job: Record) -> int:
    return next(int(each["RTarget"]) for each in job["Constraints"] if each["LTarget"] == REVISION_ATTRIBUTE)


def _node_number(name: str) -> int:
    return int(name.removeprefix("node"))


def _node(stub: Record) -> Record:
    return {
        "Number": _node_number(stub["Name"]),
        "Status": stub["Status"],
        "IsEligible": stub["SchedulingEligibility"] == "eligible",
        "IsDraining": stub["Drain"],
    }


def _job(stub: Record, detail: Record, health: Record) -> Record:
    return {
        "ID": stub["ID"],
        "Parent": stub["ParentID"],
        "CreateIndex": stub["CreateIndex"],
        "Version": detail["Version"],
        "Revision": _revision(detail),
        "Groups": [_group(group, health) for group in detail["TaskGroups"]],
        "IsStopped": stub["Stop"],
        "IsDead": stub["Status"] == "dead",
        "Health": health.get("Status", ""),
        "Reason": health.get("Reason", ""),
    }


def _group(group: Record, health: Record) -> Record:
    own = next((each for each in health.get("Groups", []) if each["Name"] == group["Name"]), {})
    return {
        "Number": GROUPS.index(group["Name"]),
        "Count": group["Count"],
        "Passing": own.get("Passing", 0),
        "WaitReason": own.get("WaitReason", ""),
    }


def _allocation(stub: Record, detail: Record) -> Record:
    return {
        "ID": stub["ID"],
        "Group": GROUPS.index(stub["TaskGroup"]),
        "Index": int(stub["Name"].rpartition("[")[2].removesuffix("]")),
        "Node": _node_number(stub["NodeName"]),
        "Version": stub["JobVersion"],
        "Revision": _revision(detail["Job"]),
        "DesiredStatus": stub["DesiredStatus"],
        "ClientStatus": stub["ClientStatus"],
        "HasSucceeded": _has_succeeded(stub),
        "IsCanary": (stub.get("DeploymentStatus") or {}).get("Canary", False),
        "IsStandby": stub.get("Standby", False),
        "CreateIndex": stub["CreateIndex"],
    }


def _has_succeeded(stub: Record) -> bool:
    if "EndCause" in stub:
        return bool(stub["EndCause"] == "succeeded")

    # Nomad and older releases give no cause. This is what their users have to go by.
    is_timed_out = "max_run_duration" in stub["ClientDescription"]
    return stub["ClientStatus"] == "complete" and stub["DesiredStatus"] == "run" and not is_timed_out


def _deployment(deployment: Record) -> Record:
    groups = (deployment["TaskGroups"] or {}).items()
    return {
        "Version": deployment["JobVersion"],
        "Status": deployment["Status"],
        "UnpromotedGroups": [GROUPS.index(name) for name, group in groups if group["DesiredCanaries"] and not group["Promoted"]],
    }
