"""What the test plugins share: the handshake, the base service and MessagePack.

A plugin is started as `PROGRAM FOLDER`. In FOLDER:

    NAME.pid       the pid of its latest process
    NAME.garbage   while it exists, Fingerprint answers with bytes that are no message
"""

import os
import struct
import sys
import tempfile
import threading
import time
from concurrent import futures
from io import BytesIO
from pathlib import Path
from typing import Any, Callable, Iterator

import grpc
import plugin_pb2 as pb

COOKIE = "e4327c2e01eabfd75a8a67adb114fb34a757d57eee7728d857a8cec6e91a7255"
FOLDER = Path(sys.argv[1])
NUMBERS = {0xCB: "d", 0xCC: "B", 0xCD: "H", 0xCE: "I", 0xCF: "Q", 0xD0: "b", 0xD1: "h", 0xD2: "i", 0xD3: "q"}
COUNTED = {0xD9: (str, "B"), 0xDA: (str, "H"), 0xDB: (str, "I"), 0xDC: (list, "H"), 0xDE: (dict, "H")}


def unpack(source: BytesIO) -> Any:
    def number(code: str) -> Any:
        return struct.unpack(">" + code, source.read(struct.calcsize(">" + code)))[0]

    tag = number("B")
    if tag < 0x80 or tag >= 0xE0:
        return tag if tag < 0x80 else tag - 256
    if tag in NUMBERS:
        return number(NUMBERS[tag])
    if tag in COUNTED:
        kind, count = COUNTED[tag][0], number(COUNTED[tag][1])
    elif tag < 0xC0:
        kind, count = (dict, tag & 15) if tag < 0x90 else (list, tag & 15) if tag < 0xA0 else (str, tag & 31)
    else:
        return {0xC0: None, 0xC2: False, 0xC3: True}[tag]
    if kind is str:
        return source.read(count).decode()
    return (
        [unpack(source) for _ in range(count)]
        if kind is list
        else {unpack(source): unpack(source) for _ in range(count)}
    )


def members(**specs: Any) -> Any:
    return pb.Spec(object={"members": specs})


def option(name: str, kind: str, required: bool = False, default: str = "") -> Any:
    spec = pb.Spec(option={"name": name, "type": kind, "required": required})
    return pb.Spec(fallback={"first": spec, "second": pb.Spec(literal={"value": default})}) if default else spec


def now() -> Any:
    return pb.Time(seconds=int(time.time()))


def ticks(context: Any, seconds: float) -> Iterator[None]:
    """Yields at once, and again at intervals while the call lasts."""
    while context.is_active():
        yield
        time.sleep(seconds)


def method(function: Callable[..., Any], request: Any = pb.Empty, kind: str = "unary_unary") -> Any:
    def serialize(message: Any) -> bytes:
        return message if isinstance(message, bytes) else message.SerializeToString()

    return getattr(grpc, kind + "_rpc_method_handler")(function, request.FromString, serialize)


def fingerprint(name: str, describe: Callable[[], Any]) -> Any:
    def stream(_: Any, context: Any) -> Iterator[Any]:
        last = None
        for _ in ticks(context, 0.1):
            found = b"\xff\xff\xff" if (FOLDER / f"{name}.garbage").exists() else describe()
            if found != last:
                yield found
            last = found

    return method(stream, kind="unary_stream")


def serve(name: str, kind: int, schema: Any, config: dict[str, Any], service: str, methods: dict[str, Any]) -> None:
    """Runs a plugin; `config` is filled with the agent's configuration for it."""
    if os.environ.get("NOMAD_PLUGIN_MAGIC_COOKIE") != COOKIE:
        sys.exit("this is a plugin: put it into plugin_dir")
    ended = threading.Event()

    def configure(request: Any, _: Any) -> Any:
        config.update(unpack(BytesIO(request.msgpack)))
        return pb.Empty()

    def shut_down(*_: Any) -> Any:
        ended.set()
        return pb.Empty()

    services = {
        service: methods,
        "hashicorp.nomad.plugins.base.proto.BasePlugin": {
            "PluginInfo": method(lambda *_: pb.Info(type=kind, api_versions=["v0.1.0"], version="v1.0.0", name=name)),
            "ConfigSchema": method(lambda *_: pb.Schema(spec=schema)),
            "SetConfig": method(configure, pb.Settings),
        },
        "grpc.health.v1.Health": {"Check": method(lambda *_: pb.Number(value=1))},
        "plugin.GRPCController": {"Shutdown": method(shut_down)},
    }
    handlers = [grpc.method_handlers_generic_handler(*entry) for entry in services.items()]
    server = grpc.server(futures.ThreadPoolExecutor(64), handlers)
    path = os.path.join(
        os.environ.get("PLUGIN_UNIX_SOCKET_DIR") or tempfile.gettempdir(), f"plugin-{name}-{os.getpid()}"
    )
    server.add_insecure_port("unix:" + path)
    server.start()
    # A test that waits for a restart must not read an empty file.
    unfinished = FOLDER / f"{name}.{os.getpid()}.new"
    unfinished.write_text(str(os.getpid()))
    unfinished.replace(FOLDER / f"{name}.pid")
    print(f"1|2|unix|{path}|grpc", flush=True)
    ended.wait()
    server.stop(0.2).wait()
    os._exit(0)
