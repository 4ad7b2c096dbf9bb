"""A node and an outside host that look the same on every machine, and what both see of a job."""

import contextlib
import ctypes
import functools
import os
import re
import resource
import socket
import struct
import subprocess
import tempfile
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import image
import options
from agents import ENVIRONMENT, Agent, running_agent, wait_until
from containers import running_dockerd
from options import FILES_FOLDER, NODE_FOLDER, Case

Answers = dict[str, str]

LIBC: ctypes.CDLL = ctypes.CDLL(None, use_errno=True)
CLONE_NEWUTS, CLONE_NEWIPC, CLONE_NEWNET = 0x04000000, 0x08000000, 0x40000000
# These two are also in probe.c.
ECHO_PORT: int = 7007
SHARED_MEMORY_KEY: int = 0x5E7A1

SETUP: str = rf"""
    set -e; hostname node; domainname '(none)'; mkdir {NODE_FOLDER}; mount --bind "$1" {NODE_FOLDER}
    mount -o remount,bind,suid,dev,exec {NODE_FOLDER}; cd {NODE_FOLDER}; chmod 755 .
    mkdir -m 700 closed; cd closed
    mkdir -m 777 files files/below; mount -t tmpfs -o size=2m,mode=777 tmpfs files/below
    for owner in 0 1000 297536; do echo $owner > files/of-$owner; chown $owner:$owner files/of-$owner; done
    cd ..
    printf '127.0.0.1 localhost\n10.99.0.1 node\n10.99.0.8 of-the-node\n' > hosts; mount --bind hosts /etc/hosts
    printf 'nameserver %s\nsearch node.test\noptions edns0\n' "$2" > resolv.conf
    file=$(realpath -m /etc/resolv.conf); case $file in /run/*) install -D resolv.conf "$file" ;; esac
    mount --bind resolv.conf /etc/resolv.conf
    mkdir -p /run/systemd/resolve; sed 's/127.0.0.53/10.99.0.3/' resolv.conf > /run/systemd/resolve/resolv.conf
    mount -t tmpfs -o size=16m,nosuid,nodev tmpfs /dev/shm; touch /dev/shm/node
    echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
    ip netns add outside; ip link set peer0 netns outside; ip link add eth1 up type veth peer name peer1 netns outside
    ip address add 10.98.0.1/24 dev eth1; ip address add fd99::1/64 dev eth0 nodad
    ip -n outside -batch - <<END
link set lo up
link set peer0 up
link set peer1 up
address add 10.99.0.2/24 dev peer0
address add 10.98.0.2/24 dev peer1
address add fd99::2/64 dev peer0 nodad
END
"""
# Where a job's port is tried: the caller, and the node's address.
PATHS: list[tuple[str, str]] = [
    *(("outside", address) for address in ("10.99.0.1", "10.98.0.1", "fd99::1")),
    *(("node", address) for address in ("10.99.0.1", "10.98.0.1", "fd99::1", "127.0.0.1", "::1")),
]
# File system types that the node's disk cannot have, by statfs(2).
FILE_SYSTEMS: dict[str, str] = {"1021994": "tmpfs", "794c7630": "overlay"}
LIMITS: list[str] = "cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime".split()


def checked(result: int) -> None:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def new_socket(host: str, family: int, kind: int) -> socket.socket:
    """A socket of the node or of the outside host."""

    def outside() -> socket.socket:
        with open("/run/netns/outside", "rb") as namespace:
            checked(LIBC.setns(namespace.fileno(), CLONE_NEWNET))
        return socket.socket(family, kind)

    if host == "node":
        return socket.socket(family, kind)
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(outside).result()


def answer_callers(server: socket.socket, address: Any, who: Callable[[socket.socket], str]) -> None:
    def serve() -> None:
        while True:
            with server.accept()[0] as caller, contextlib.suppress(OSError):
                caller.sendall(who(caller).encode())

    server.bind(address)
    server.listen(64)
    threading.Thread(target=serve, daemon=True).start()


def set_up(scratch: Path, name_server: str) -> None:
    """Turns the namespaces of `enter_namespaces` into the node, and starts what containers try to reach."""
    checked(LIBC.unshare(CLONE_NEWUTS | CLONE_NEWIPC))
    checked(LIBC.shmget(SHARED_MEMORY_KEY, 4096, 0o1666))
    os.umask(0o022)
    subprocess.run(["sh", "-c", SETUP, "sh", scratch, name_server], check=True)
    tempfile.tempdir = NODE_FOLDER
    # The units of dockerd and of the agents set one value for both.
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    resource.setrlimit(resource.RLIMIT_CORE, (resource.getrlimit(resource.RLIMIT_CORE)[1],) * 2)
    for host in ("node", "outside"):
        server = new_socket(host, socket.AF_INET6, socket.SOCK_STREAM)
        answer_callers(server, ("::", ECHO_PORT), lambda caller: caller.getpeername()[0].removeprefix("::ffff:"))

    def user(caller: socket.socket) -> str:
        return "user %d:%d" % struct.unpack("iII", caller.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1:]

    answer_callers(socket.socket(socket.AF_UNIX), "\0node", lambda _: "yes")
    answer_callers(socket.socket(socket.AF_UNIX), f"{NODE_FOLDER}/node.sock", user)
    os.chmod(f"{NODE_FOLDER}/node.sock", 0o666)


def call(host: str, address: str, port: int) -> str:
    """Sends a datagram, which the probe notes, and then connects. Returns who the probe says that the caller is."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with new_socket(host, family, socket.SOCK_DGRAM) as datagrams, contextlib.suppress(OSError):
        datagrams.sendto(f"{host} to {address}".encode(), (address, port))
    with new_socket(host, family, socket.SOCK_STREAM) as stream, contextlib.suppress(OSError):
        # Only a packet that is dropped takes this long. The probe's answer may, on a busy machine.
        stream.settimeout(10)
        stream.connect((address, port))
        stream.settimeout(120)
        return stream.recv(100).decode() or "no"
    return "no"


def parse(output: str) -> Answers:
    return dict(re.findall(r"^([^=\n]+)=(.*?)\r?$", output, re.M))


def observe(agent: Agent, name: str, case: Case) -> Answers:
    """Runs a job, calls it, runs a command in it, has it fill its memory and stops it."""
    agent.register(options.job(name, case))
    agent.require(f"{name} is placed", lambda: bool(agent.call("GET", f"/v1/job/{name}/allocations")), interval=0.1)
    identifier = agent.call("GET", f"/v1/job/{name}/allocations")[0]["ID"]
    directory = agent.folder / "data/alloc" / identifier

    def state() -> dict[str, Any]:
        return (agent.call("GET", f"/v1/job/{name}/allocations")[0]["TaskStates"] or {}).get("task", {})

    def output() -> str:
        log = directory / "alloc/logs/task.stdout.0"
        return log.read_text(errors="replace") if log.exists() else ""

    def prints(word: str) -> bool:
        """Waits for a line of the probe, or for the task's end."""

        def has_printed() -> bool:
            return word in output().splitlines()

        # The file is cheap to read, and the API is not.
        agent.require(f"{name} prints {word}", lambda: wait_until(has_printed, 1, 0.03) or state().get("State") == "dead")
        return has_printed()

    answers: Answers = {}
    if prints("ready"):
        if port := parse(output()).get("env.NOMAD_HOST_PORT_http"):
            with ThreadPoolExecutor(len(PATHS)) as pool:
                seen = pool.map(lambda path: call(*path, int(port)), PATHS)
            answers |= {f"tcp.{host} to {address}": peer for (host, address), peer in zip(PATHS, seen)}
        agent.require(f"{name} is known to run", lambda: state().get("State") in ("running", "dead"), interval=0.1)
        command: list[str | Path] = [agent.program, "alloc", "exec", "-i=false", "-t=false", identifier, "/bin/probe", "exec"]
        # Nomad sometimes loses the end of the output.
        for _ in range(5 if agent.is_nomad else 1):
            if "exec.ends" not in answers:
                answers |= parse(subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, check=False).stdout)
        agent.call("PUT", f"/v1/client/allocation/{identifier}/signal", {"Task": "task", "Signal": "SIGHUP"})
        answers["memory.the task survives"] = "yes" if prints("survived") else "no"
    answers |= parse(output())
    agent.call("DELETE", f"/v1/job/{name}")
    agent.require(f"{name} has ended", lambda: state().get("State") == "dead", interval=0.1)
    events = state()["Events"]
    answers["exit"] = " ".join(str(event["ExitCode"]) for event in events if event["Type"] == "Terminated")
    if "task.arguments" not in answers:
        return {"failure": " | ".join(event["DisplayMessage"] for event in events[2:]).replace("\n", " ")}
    files = Path(FILES_FOLDER)
    for place, folder in (("/local", directory / "task/local"), ("files", files), ("below", files / "below")):
        with contextlib.suppress(FileNotFoundError):
            status = (folder / f"probe-{identifier[:8]}").stat()
            answers[f"node.owner in {place}"] = f"{status.st_uid}:{status.st_gid}"
    return normalise(answers, name, identifier)


@functools.cache
def of_this_machine(key: str, value: str) -> str:
    """Replaces a value that the node passes on, and returns "?" where this machine has nothing to pass on."""
    kind, _, name = key.removeprefix("exec.").partition(".")
    if kind == "ulimit" and name == "core" and not resource.getrlimit(resource.RLIMIT_CORE)[1]:
        return "?"
    if kind == "ulimit":
        return "the node's" if value == "%d:%d" % resource.getrlimit(LIMITS.index(name)) else value
    if kind == "kernel":
        with contextlib.suppress(OSError):
            if os.path.isdir(name):
                return value if os.listdir(name) else "?"
            with open(name, "rb", buffering=0) as file:
                return value if file.read(1) else "?"
        return "?"
    if kind == "sysctl":
        path = Path("/proc/sys", name)
        return "?" if not path.exists() else "the node's" if value.split() == path.read_text().split() else value
    if kind == "in" and name.endswith(" type"):
        return FILE_SYSTEMS.get(value, "disk")
    if kind == "in" and name.endswith(" size"):
        return "half the memory" if abs(int(value) - os.sysconf("SC_PHYS_PAGES") * resource.getpagesize() / (2 << 20)) < 2 else value
    if key == "cgroup.processors":
        return "all" if int(value) >= len(os.sched_getaffinity(0)) else value
    if key.endswith("process.oom_score_adj") and int(Path("/proc/self/oom_score_adj").read_text()):
        return "?"
    if key.endswith("process.nice"):
        return "the node's" if int(value) == os.getpriority(os.PRIO_PROCESS, 0) else value
    return value


def normalise(answers: Answers, job: str, allocation: str) -> Answers:
    """Replaces what changes from run to run, and from machine to machine."""
    words = {allocation: "<allocation>", allocation[:8]: "<short>", job: "<job>", answers.get("env.NOMAD_HOST_PORT_http"): "<port>"}
    if answers.get("network.address", "").startswith("172."):
        words[answers["network.address"]] = "<own>"
    pattern = "|".join(rf"\b{re.escape(word)}\b" for word in words if word)
    result: Answers = {}
    for key, value in answers.items():
        if "env.KERNEL_" in key:
            continue
        value = re.sub(pattern, lambda found: words[found[0]], of_this_machine(key, value))
        value = re.sub(r"\b(172\.\d+\.\d+\.1|fd28::1)\b", "<gateway>", value)
        value = re.sub(r"\bfd28::[0-9a-f:]*[0-9a-f]", "<own6>", value)
        value = re.sub(r"\b[0-9a-f]{12}\b", "<container>", value)
        if key.endswith(("CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb", "SigBlk", "SigIgn")):
            value = f"{int(value, 16):x}"
        if key in ("text./etc/hosts", "text./etc/resolv.conf"):
            result |= name_files(key, value)
        else:
            result[key] = value
    return result


def name_files(key: str, text: str) -> Answers:
    """What a resolver takes from /etc/hosts or /etc/resolv.conf: each name's addresses, and each keyword's values."""
    result: dict[str, list[str]] = {}
    for first, *rest in (line.split() for line in text.split("|") if line.strip() and not line.startswith("#")):
        for name in rest if key.endswith("hosts") else [first]:
            result.setdefault(name, []).extend([first] if key.endswith("hosts") else rest)
    kind = "hosts" if key.endswith("hosts") else "resolver"
    return {f"{kind}.{name}": " ".join(dict.fromkeys(values)) for name, values in result.items()}


def run(program: Path, peers: Path | None, images: Path, node: str, cases: dict[int, Case]) -> dict[int, Answers]:
    """The answers of the cases on a new agent. Call `enter_namespaces` first. Nomad needs `peers`, which has dockerd."""
    set_up(Path(tempfile.mkdtemp(dir=images)), options.NODES[node][2])
    image.serve(images)
    with contextlib.ExitStack() as stack:
        if peers:
            ENVIRONMENT["PATH"] += f":{peers}/usr/bin:{peers}/usr/sbin"
            stack.enter_context(running_dockerd(peers))
        agent = stack.enter_context(running_agent(program, options.configuration(node), drivers="docker"))
        agent.require("its docker driver is healthy", lambda: agent.call("GET", "/v1/nodes")[0]["Drivers"]["docker"]["Healthy"])
        with ThreadPoolExecutor(4) as pool:
            return dict(zip(cases, pool.map(lambda number: observe(agent, f"job-{number}", cases[number]), cases)))
