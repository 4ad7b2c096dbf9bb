"""A device plugin for tests: `count` devices acme/widget/w1. See serving.py."""

from typing import Any, Iterator

import plugin_pb2 as pb
from serving import fingerprint, members, method, now, option, serve, ticks

KIND = {"vendor": "acme", "type": "widget", "name": "w1"}
config: dict[str, Any] = {}


def ids() -> list[str]:
    return [f"W{index}" for index in range(config["count"])]


def describe() -> Any:
    attributes = {"memory": pb.Attribute(whole=2, unit="GiB"), "shared": pb.Attribute(flag=False)}
    devices = [{"id": name, "healthy": True} for name in ids()]
    return pb.Devices(groups=[{**KIND, "devices": devices, "attributes": attributes}])


def reserve(request: Any, _: Any) -> Any:
    node = {"task_path": "/dev/widget", "host_path": "/dev/zero", "permissions": "rw"}
    return pb.Reserved(needs={"env": {"WIDGETS": ",".join(request.ids)}, "nodes": [node]})


def stats(_: Any, context: Any) -> Iterator[Any]:
    figure = pb.DeviceStats.Figure(whole={"value": 41}, unit="C")
    for _ in ticks(context, 1):
        device = pb.DeviceStats.Device(summary=figure, all={"figures": {"Heat": figure}}, time=now())
        yield pb.DeviceStats(groups=[{**KIND, "devices": dict.fromkeys(ids(), device)}])


METHODS = {
    "Fingerprint": fingerprint("widget", describe),
    "Reserve": method(reserve, pb.Reserve),
    "Stats": method(stats, kind="unary_stream"),
}
SCHEMA = members(count=option("count", "number", default="1"))
serve("widget", 3, SCHEMA, config, "hashicorp.nomad.plugins.device.DevicePlugin", METHODS)
