"""A CSI plugin for tests. A volume is an ext4 image in a directory that all nodes see; attaching it sets up a loop device.

    plugin.py STORE NODE [--zone ZONE] [--max-volumes N] [--type TYPE] [--no-attach]

With --type controller or node it serves only that service. With --no-attach its controller does not attach: as with NFS,
every node can mount every volume.

It listens on $CSI_ENDPOINT, and needs the module that protoc makes of csi.proto on its path. In STORE:

    calls          a line for each call that has begun: node, method, volume
    violations     a line for each call that breaks the specification's order or gives a single-writer volume to two nodes
    hold-METHOD    while it exists, the method does its work and then waits; held-METHOD then has the plugin's pid
    fail-METHOD    while it exists, the method fails with the status code that it names
"""

import argparse
import fcntl
import json
import os
import subprocess
import time
from concurrent import futures
from pathlib import Path
from typing import Any, Callable

import csi_pb2 as pb
import grpc

Code = grpc.StatusCode
SINGLE_NODE_MODES = (1, 2)


class Refusal(Exception):
    def __init__(self, code: grpc.StatusCode, message: str) -> None:
        super().__init__(message)
        self.code = code


def run(*command: object) -> str:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Refusal(Code.INTERNAL, done.stderr.strip())
    return done.stdout.strip()


def is_mounted(path: str) -> bool:
    return subprocess.run(["mountpoint", "-q", path], check=False).returncode == 0


def capabilities(*kinds: int) -> Any:
    return pb.Capabilities(all=[pb.Capability(kind=pb.Number(value=kind)) for kind in kinds])


def page(items: list[Path], request: Any) -> tuple[list[Path], str]:
    start = int(request.token or 0)
    end = start + (request.size or len(items))
    return items[start:end], str(end) if end < len(items) else ""


class Plugin:
    def __init__(self, options: argparse.Namespace) -> None:
        self.store: Path = options.store
        self.node: str = options.node
        self.options = options

    def note(self, file: str, line: str) -> None:
        with open(self.store / file, "a") as log:
            log.write(line + "\n")

    def violation(self, message: str) -> Refusal:
        self.note("violations", message)
        return Refusal(Code.FAILED_PRECONDITION, message)

    def image(self, volume: str) -> Path:
        path = self.store / f"{volume}.volume"
        if not path.exists():
            raise Refusal(Code.NOT_FOUND, f"no volume {volume}")
        return path

    def authorize(self, request: Any) -> None:
        """A volume that was created with secrets needs them in every call that takes secrets."""
        wanted = self.store / f"{request.id}.secrets"
        if wanted.exists() and json.loads(wanted.read_text()) != dict(request.secrets):
            raise Refusal(Code.UNAUTHENTICATED, "wrong secrets")

    def attachments(self, volume: str) -> list[str]:
        return sorted(path.name for path in (self.store / f"{volume}.nodes").glob("*"))

    def device(self, volume: str) -> str:
        return run("losetup", "--noheadings", "--output", "NAME", "--associated", self.image(volume))

    def require_attached(self, request: Any) -> str:
        if self.options.no_attach:
            return self.device(request.id) or run("losetup", "--find", "--show", self.image(request.id))
        if self.node not in self.attachments(request.id) or request.attachment["node"] != self.node:
            raise self.violation(f"{request.id} is used on {self.node} without being attached")
        return self.device(request.id)

    # Identity

    def GetPluginInfo(self, _: Any) -> Any:
        return pb.PluginInfo(name="loop.csi.test", version="1.0.0")

    def GetPluginCapabilities(self, _: Any) -> Any:
        answer = capabilities(1, 2) if self.options.zone else capabilities(1)
        answer.all.append(pb.Capability(expansion=pb.Number(value=1)))
        return answer

    def Probe(self, _: Any) -> Any:
        return pb.Readiness(ready=pb.Flag(value=True))

    # Controller

    def ControllerGetCapabilities(self, _: Any) -> Any:
        attaching = () if self.options.no_attach else (2, 10)
        return capabilities(1, 3, 5, 6, 7, 9, *attaching)

    def CreateVolume(self, request: Any) -> Any:
        volume = f"ext-{request.name}"
        path = self.store / f"{volume}.volume"
        if not path.exists():
            draft = self.store / f"{volume}.draft"
            if request.source.HasField("snapshot"):
                run("cp", self.store / f"{request.source.snapshot.value}.snapshot", draft)
            elif request.source.HasField("volume"):
                run("cp", self.image(request.source.volume.value), draft)
            else:
                run("truncate", "--size", request.range.least or 16 << 20, draft)
                run("mkfs.ext4", "-q", "-E", "root_owner=65534:65534", draft)
            if request.secrets:
                (self.store / f"{volume}.secrets").write_text(json.dumps(dict(request.secrets)))
            draft.rename(path)
        places = list(request.topologies.preferred) or list(request.topologies.required)
        return pb.Created(
            volume=pb.Volume(id=volume, bytes=path.stat().st_size, context=request.parameters, topologies=places[:1])
        )

    def DeleteVolume(self, request: Any) -> Any:
        self.authorize(request)
        if self.attachments(request.id):
            raise self.violation(f"{request.id} is deleted while it is attached")
        for suffix in ("volume", "secrets"):
            (self.store / f"{request.id}.{suffix}").unlink(missing_ok=True)
        return pb.Empty()

    def ValidateVolumeCapabilities(self, request: Any) -> Any:
        self.image(request.id)
        self.authorize(request)
        return pb.Validated(confirmed=pb.Confirmed(usages=request.usages))

    def ListVolumes(self, request: Any) -> Any:
        paths, token = page(sorted(self.store.glob("*.volume")), request)
        entries = [
            pb.VolumeEntry(
                volume=pb.Volume(id=path.stem, bytes=path.stat().st_size),
                status=pb.VolumeStatus(nodes=self.attachments(path.stem)),
            )
            for path in paths
        ]
        return pb.Volumes(all=entries, token=token)

    def ControllerPublishVolume(self, request: Any) -> Any:
        image = self.image(request.id)
        self.authorize(request)
        others = [node for node in self.attachments(request.id) if node != request.node]
        if others and request.usage.mode.value in SINGLE_NODE_MODES:
            raise self.violation(f"{request.id} is attached to {request.node} while {others[0]} has it")
        (self.store / f"{request.id}.nodes").mkdir(exist_ok=True)
        (self.store / f"{request.id}.nodes" / request.node).touch()
        if not self.device(request.id):
            run("losetup", "--find", image)
        return pb.Attached(context={"node": request.node})

    def ControllerUnpublishVolume(self, request: Any) -> Any:
        try:
            self.authorize(request)
        except Refusal:
            # Nomad 1.11 sends no secrets with this call.
            self.note("calls", f"{request.node} DetachWithoutSecrets {request.id}")
        if (self.store / f"{request.id}.staged-{request.node}").exists():
            # As when a node is lost. It is allowed, and tests that lose no node expect none.
            self.note("calls", f"{request.node} ForcedDetach {request.id}")
        (self.store / f"{request.id}.nodes" / request.node).unlink(missing_ok=True)
        if not self.attachments(request.id) and (device := self.device(request.id)):
            run("losetup", "--detach", device)
        return pb.Empty()

    def ControllerExpandVolume(self, request: Any) -> Any:
        self.authorize(request)
        image = self.image(request.id)
        os.truncate(image, max(request.range.least, image.stat().st_size))
        return pb.Expanded(bytes=image.stat().st_size, needs_node=True)

    def snapshot(self, path: Path) -> Any:
        status = path.stat()
        volume = path.with_suffix(".source").read_text()
        created = pb.Time(seconds=int(status.st_mtime))
        return pb.Taken(
            snapshot=pb.Snapshot(id=path.stem, bytes=status.st_size, volume=volume, created=created, ready=True)
        )

    def CreateSnapshot(self, request: Any) -> Any:
        self.authorize(request)
        path = self.store / f"snap-{request.name}.snapshot"
        if not path.exists():
            path.with_suffix(".source").write_text(request.id)
            run("cp", self.image(request.id), path)
        return self.snapshot(path)

    def DeleteSnapshot(self, request: Any) -> Any:
        (self.store / f"{request.id}.snapshot").unlink(missing_ok=True)
        return pb.Empty()

    def ListSnapshots(self, request: Any) -> Any:
        paths, token = page(sorted(self.store.glob("*.snapshot")), request)
        return pb.Snapshots(all=[self.snapshot(path) for path in paths], token=token)

    # Node

    def NodeGetCapabilities(self, _: Any) -> Any:
        return capabilities(1, 3)

    def NodeGetInfo(self, _: Any) -> Any:
        topology = pb.Topology(segments={"zone": self.options.zone}) if self.options.zone else None
        return pb.NodeInfo(id=self.node, max_volumes=self.options.max_volumes, topology=topology)

    def NodeStageVolume(self, request: Any) -> Any:
        self.authorize(request)
        device = self.require_attached(request)
        if not os.path.isdir(request.path):
            raise self.violation(f"the staging directory {request.path} does not exist")
        (self.store / f"{request.id}.staged-{self.node}").touch()
        if request.usage.HasField("mount") and not is_mounted(request.path):
            mount = request.usage.mount
            run("mount", "-t", mount.type or "ext4", "-o", ",".join(["defaults", *mount.flags]), device, request.path)
        return pb.Empty()

    def NodeUnstageVolume(self, request: Any) -> Any:
        if any(self.store.glob(f"{request.id}.published-{self.node}-*")):
            raise self.violation(f"{request.id} is unstaged on {self.node} while it is published")
        if is_mounted(request.path):
            run("umount", request.path)
        (self.store / f"{request.id}.staged-{self.node}").unlink(missing_ok=True)
        return pb.Empty()

    def publication(self, request: Any) -> Path:
        return self.store / f"{request.id}.published-{self.node}-{Path(request.path).parents[1].name}"

    def NodePublishVolume(self, request: Any) -> Any:
        self.authorize(request)
        device = self.require_attached(request)
        is_block = request.usage.HasField("block")
        if not is_block and not is_mounted(request.staged):
            raise self.violation(f"{request.id} is published on {self.node} without being staged")
        self.publication(request).touch()
        if not is_mounted(request.path):
            if is_block:
                Path(request.path).touch()
            else:
                Path(request.path).mkdir(exist_ok=True)
            source = device if is_block else request.staged
            run("mount", "-o", "bind,ro" if request.read_only else "bind", source, request.path)
        return pb.Empty()

    def NodeUnpublishVolume(self, request: Any) -> Any:
        if is_mounted(request.path):
            run("umount", request.path)
        if os.path.isdir(request.path):
            os.rmdir(request.path)
        else:
            Path(request.path).unlink(missing_ok=True)
        self.publication(request).unlink(missing_ok=True)
        return pb.Empty()

    def NodeExpandVolume(self, request: Any) -> Any:
        if not is_mounted(request.path):
            raise self.violation(f"{request.id} is expanded at {request.path}, where it is not mounted")
        run("losetup", "--set-capacity", self.device(request.id))
        return pb.Expanded(bytes=self.image(request.id).stat().st_size)

    def serve(self, method: str) -> Callable[[Any, grpc.ServicerContext], Any]:
        def answer(request: Any, context: grpc.ServicerContext) -> Any:
            if volume := getattr(request, "id", ""):
                self.note("calls", f"{getattr(request, 'node', self.node)} {method} {volume}")
            try:
                if (failure := self.store / f"fail-{method}").exists():
                    raise Refusal(Code[failure.read_text().strip()], "as the test asked")
                with open(self.store / "lock", "w") as lock:
                    fcntl.flock(lock, fcntl.LOCK_EX)
                    response = getattr(self, method)(request)
            except Refusal as refusal:
                context.abort(refusal.code, str(refusal))
            while (self.store / f"hold-{method}").exists():
                if not (self.store / f"held-{method}").exists():
                    self.note(f"held-{method}", str(os.getpid()))
                time.sleep(0.02)
            return response

        return answer


def main() -> None:
    # In a busybox image these are the host's tools.
    os.environ["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin"
    parser = argparse.ArgumentParser()
    parser.add_argument("store", type=Path)
    parser.add_argument("node")
    parser.add_argument("--zone", default="")
    parser.add_argument("--max-volumes", type=int, default=0)
    parser.add_argument("--type", choices=["controller", "node", "monolith"], default="monolith")
    parser.add_argument("--no-attach", action="store_true")
    plugin = Plugin(parser.parse_args())
    server = grpc.server(futures.ThreadPoolExecutor(8))
    for service in pb.DESCRIPTOR.services_by_name.values():
        if service.name != "Identity" and plugin.options.type not in ("monolith", service.name.lower()):
            continue
        handlers = {
            method.name: grpc.unary_unary_rpc_method_handler(
                plugin.serve(method.name),
                getattr(pb, method.input_type.name).FromString,
                lambda response: response.SerializeToString(),
            )
            for method in service.methods
        }
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service.full_name, handlers)])
    server.add_insecure_port(os.environ["CSI_ENDPOINT"])
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    main()
