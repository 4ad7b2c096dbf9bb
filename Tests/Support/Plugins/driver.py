"""A task driver for tests, `script`: it runs a shell script on the host. See serving.py.

A shell in between waits for the task and writes its status to a file, so a later process of the plugin can recover it.
The script finds what the plugin was told about it as JSON in $TOLD.
"""

import contextlib
import fcntl
import json
import os
import queue
import signal
import struct
import subprocess
import termios
import threading
import time
from io import BytesIO
from pathlib import Path
from typing import Any, Iterator

import grpc
import plugin_pb2 as pb
from serving import fingerprint, members, method, now, option, serve, ticks, unpack

KEEPER = '/bin/sh -c "$1" & echo $! >"$0.new"; mv "$0.new" "$0.pid"; wait $! 2>/dev/null; echo $? >"$0.new"; mv "$0.new" "$0.status"'
config: dict[str, Any] = {}
handles: dict[str, Any] = {}
events: queue.Queue[Any] = queue.Queue()


def find(task_id: str, context: Any) -> Any:
    if task_id not in handles:
        context.abort(grpc.StatusCode.UNKNOWN, "task not found")
    return handles[task_id]


def read(handle: Any, ending: str) -> int | None:
    path = Path(handle.own.decode() + ending)
    return int(path.read_text()) if path.exists() else None


def send(handle: Any, number: int) -> None:
    if read(handle, ".status") is None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(read(handle, ".pid"), number)


def spawn(task: Any, command: list[str], told: Any = None, **streams: Any) -> subprocess.Popen[bytes]:
    enter = ["/usr/bin/nsenter", "--net=" + task.network.path] if task.network.path else []
    return subprocess.Popen(
        enter + command, env={**task.env, "TOLD": json.dumps(told, sort_keys=True)}, start_new_session=True, **streams
    )


def start(request: Any, _: Any) -> Any:
    task = request.task
    options = unpack(BytesIO(task.msgpack))
    script = options.pop("script")
    if not script:
        return pb.Started(result=2, error="the script is empty")
    told = {
        "options": options,
        "names": [task.namespace, task.job, task.group, task.name],
        "limits": [task.resources.limits.cpu, task.resources.limits.memory],
        "ports": {port.label: port.to for port in task.resources.ports},
        "devices": dict(task.device_env),
    }
    stem = f"{task.alloc_dir}/{task.name}/{task.id.rsplit('/', 1)[1]}"
    with open(task.stdout, "wb") as stdout, open(task.stderr, "wb") as stderr:
        keeper = spawn(
            task, ["/bin/sh", "-c", KEEPER, stem, script], told, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr
        )
    threading.Thread(target=keeper.wait, daemon=True).start()
    handle = pb.Handle(version=1, task=task, state=1, own=stem.encode())
    while read(handle, ".pid") is None:
        if keeper.poll():
            return pb.Started(result=1, error="the script cannot be started")
        time.sleep(0.01)  # The interval of the polling.
    handles[task.id] = handle
    events.put(pb.Event(id=task.id, alloc_id=task.alloc_id, task=task.name, time=now(), message=config["greeting"]))
    return pb.Started(handle=handle)


def recover(request: Any, context: Any) -> Any:
    if read(request.handle, ".pid") is None:
        context.abort(grpc.StatusCode.UNKNOWN, "nothing is left of the task")
    handles[request.handle.task.id] = request.handle
    return pb.Empty()


def wait(request: Any, context: Any) -> Any:
    handle = find(request.value, context)
    for _ in ticks(context, 0.05):
        if (status := read(handle, ".status")) is not None:
            return pb.Waited(exit={"code": status, "signal": max(status - 128, 0)})
    return pb.Waited()


def stop(request: Any, context: Any) -> Any:
    handle = find(request.id, context)
    send(handle, signal.Signals[request.signal or "SIGTERM"])
    deadline = time.monotonic() + request.timeout.seconds + request.timeout.nanos / 1e9
    while read(handle, ".status") is None and time.monotonic() < deadline:
        time.sleep(0.02)  # The interval of the polling.
    send(handle, signal.SIGKILL)
    return pb.Empty()


def destroy(request: Any, context: Any) -> Any:
    send(find(request.value, context), signal.SIGKILL)
    del handles[request.value]
    return pb.Empty()


def inspect(request: Any, context: Any) -> Any:
    has_ended = read(find(request.value, context), ".status") is not None
    return pb.Inspected(status={"id": request.value, "state": 2 if has_ended else 1})


def signal_task(request: Any, context: Any) -> Any:
    send(find(request.id, context), signal.Signals[request.signal])
    return pb.Empty()


def stats(request: Any, context: Any) -> Iterator[Any]:
    """Figures that a test can tell from measured ones."""
    usage = {"cpu": {"percent": 12.5, "measured": [5]}, "memory": {"rss": 7 << 20, "measured": [0]}}
    for _ in ticks(context, 1):
        yield pb.TaskStats(sample={"id": request.value, "time": now(), "total": usage})


def task_events(_: Any, context: Any) -> Iterator[Any]:
    for _ in ticks(context, 0.05):
        with contextlib.suppress(queue.Empty):
            yield events.get_nowait()


def execute(request: Any, context: Any) -> Any:
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    process = spawn(find(request.id, context).task, list(request.command), **pipes)
    stdout, stderr = process.communicate()
    return pb.Executed(stdout=stdout, stderr=stderr, exit={"code": process.returncode})


def session(requests: Iterator[Any], context: Any) -> Iterator[Any]:
    if not config["sessions"]:
        context.abort(grpc.StatusCode.UNIMPLEMENTED, "no sessions")
    setup = next(requests).setup
    task = find(setup.id, context).task
    if setup.tty:
        master, peer = os.openpty()
        process = spawn(task, list(setup.command), stdin=peer, stdout=peer, stderr=peer)
        os.close(peer)
        stdin = open(master, "r+b", buffering=0)
        outputs = {"stdout": stdin}
    else:
        process = spawn(
            task, list(setup.command), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        stdin, outputs = process.stdin, {"stdout": process.stdout, "stderr": process.stderr}
    context.add_callback(process.kill)
    messages: queue.Queue[Any] = queue.Queue()

    def feed() -> None:
        with contextlib.suppress(OSError, ValueError, grpc.RpcError):
            for request in requests:
                if request.HasField("size"):
                    fcntl.ioctl(
                        stdin, termios.TIOCSWINSZ, struct.pack("4H", request.size.rows, request.size.columns, 0, 0)
                    )
                stdin.write(request.stdin.data)
                stdin.flush()
                if request.stdin.close and not setup.tty:
                    stdin.close()

    def drain(name: str) -> None:
        with contextlib.suppress(OSError):
            while data := os.read(outputs[name].fileno(), 32768):
                messages.put(pb.SessionOutput(**{name: {"data": data}}))
        messages.put(None)

    threading.Thread(target=feed, daemon=True).start()
    for name in outputs:
        threading.Thread(target=drain, args=[name], daemon=True).start()
    for _ in outputs:
        yield from iter(messages.get, None)
    yield pb.SessionOutput(exited=True, exit={"code": process.wait()})


def describe() -> Any:
    attributes = {
        "driver.script": pb.Attribute(flag=True),
        "driver.script.greeting": pb.Attribute(text=config["greeting"]),
    }
    return pb.Health(attributes=attributes, state=2, description="Healthy")


RULE = members(path=option("path", "string", required=True), weight=option("weight", "number", default="1.5"))
TASK_SCHEMA = members(
    script=option("script", "string", required=True),
    retries=option("retries", "number", default="300"),
    tags=option("tags", "list(string)"),
    labels=option("labels", "list(map(string))"),
    limits=pb.Spec(block_options={"name": "limits", "type": "number"}),
    main=pb.Spec(block={"name": "main", "nested": RULE}),
    rule=pb.Spec(block_list={"name": "rule", "nested": RULE}),
    named=pb.Spec(block_map={"name": "named", "labels": ["name"], "nested": RULE}),
)
METHODS = {
    "TaskConfigSchema": method(lambda *_: pb.Schema(spec=TASK_SCHEMA)),
    "Capabilities": method(
        lambda *_: pb.Capabilities(all={"signals": True, "commands": True, "network_modes": [0, 1]})
    ),
    "Fingerprint": fingerprint("script", describe),
    "StartTask": method(start, pb.Start),
    "RecoverTask": method(recover, pb.Recover),
    "WaitTask": method(wait, pb.Text),
    "StopTask": method(stop, pb.Stop),
    "DestroyTask": method(destroy, pb.Text),
    "InspectTask": method(inspect, pb.Text),
    "SignalTask": method(signal_task, pb.Signal),
    "TaskStats": method(stats, pb.Text, "unary_stream"),
    "TaskEvents": method(task_events, kind="unary_stream"),
    "ExecTask": method(execute, pb.Exec),
    "ExecTaskStreaming": method(session, pb.SessionInput, "stream_stream"),
}
SCHEMA = members(
    greeting=option("greeting", "string", default='"hello"'), sessions=option("sessions", "bool", default="true")
)
serve("script", 2, SCHEMA, config, "hashicorp.nomad.plugins.drivers.proto.Driver", METHODS)
