"""Starts Serai and Nomad agents without a route to the outside, drives their HTTP API and measures them.

Benchmarks and the conformance comparison share this module. Everything here needs root.
"""

import argparse
import contextlib
import functools
import http.client
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

HOST: str = "10.99.0.1"
PORT: int = 4646
# The secret of the management token of an agent with ACLs.
ROOT_TOKEN: str = "00000000-0000-4000-8000-000000000001"
ENVIRONMENT: dict[str, str] = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "USER": "root",
    "LANG": "C.UTF-8",
    "NOMAD_ADDR": f"http://127.0.0.1:{PORT}",
    "CHECKPOINT_DISABLE": "1",
}


def minimal_root(program: str) -> dict[str, str]:
    """A `chroot_env` with nothing but a program and its libraries. Nomad links every file, so this is its best case."""
    libraries = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    return {os.path.realpath(path): path for path in [program, *re.findall(r"(/\S+) \(", libraries)]}


BUSYBOX_ROOT: dict[str, str] = minimal_root("/bin/busybox")


class APIError(Exception):
    """An agent answered with a status other than 200."""


def enter_namespaces() -> None:
    """Restarts this script in new network, mount and PID namespaces, so that nothing it starts outlives it.

    The network has loopback and `eth0` with the address HOST, and /run is private.
    """
    if "SERAI_IN_NAMESPACE" in os.environ:
        return
    # The shell stays as PID 1 to reap orphans.
    setup = f"""
        ip link set lo up && ip link add eth0 up type veth peer name peer0 && ip link set peer0 up &&
        ip address add {HOST}/24 dev eth0 && ip route add default dev eth0 && mount -t tmpfs tmpfs /run && "$@"
        exit $?
    """
    unshare = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
    command = [*unshare, "sh", "-c", setup, "sh", sys.executable, "-B", *sys.argv]
    kept = {name: value for name, value in os.environ.items() if name == "TMPDIR" or name.startswith("SERAI_")}
    os.execvpe(command[0], command, ENVIRONMENT | kept | {"SERAI_IN_NAMESPACE": "1"})


def argument_parser(description: str | None) -> argparse.ArgumentParser:
    """A parser for what every benchmark takes: `programs`, the folder with Serai's programs, and `--nomad`."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("programs", type=lambda path: Path(path).resolve(), help="folder with serai and its supervisor")
    parser.add_argument("--nomad", type=lambda path: Path(path).resolve(), help="Nomad's program")
    return parser


def wait_until(condition: Callable[[], bool], seconds: float, interval: float = 0.1) -> bool:
    """Polls until `condition` holds or time is up. An agent that does not answer yet counts as false."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, APIError):
            if condition():
                return True
        time.sleep(interval)
    return False


def timed(work: Callable[[], object]) -> float:
    """The seconds that `work` takes."""
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def quiet_nomad_configuration(root: dict[str, str], drivers: str = "exec,raw_exec") -> str:
    """Configuration that keeps Nomad from checking for updates and from probing clouds, Consul and Vault."""
    return f"""
        disable_update_check = true
        consul {{
          auto_advertise   = false
          server_auto_join = false
          client_auto_join = false
        }}
        client {{
          options = {{
            "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
            "driver.allowlist"     = "{drivers}"
          }}
          chroot_env = {{ {", ".join(f'"{source}" = "{target}"' for source, target in root.items())} }}
        }}
    """


def busybox_job(name: str, arguments: Sequence[str], kind: str = "batch", count: int = 1) -> dict[str, Any]:
    """A job whose one exec task runs a busybox command. Callers may change it before they register it."""
    task = {
        "Name": "task",
        "Driver": "exec",
        "Config": {"command": "/bin/busybox", "args": list(arguments)},
        "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1},
        "Resources": {"CPU": 20, "MemoryMB": 32},
    }
    group = {"Name": "group", "Count": count, "EphemeralDisk": {"SizeMB": 10}, "Tasks": [task]}
    return {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "TaskGroups": [group]}


def _cpu_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # the clock ID that clock_getcpuclockid(3) returns


def cgroup_of(folder: Path) -> str:
    """The cgroup of the Serai agent with this folder. All that begin with this name are removed with the agent."""
    return folder.name.replace("agent.", "serai-bench-")


class Agent:
    """A running agent. `running_agent` creates one that is both server and client."""

    def __init__(self, program: Path, folder: Path, process: subprocess.Popen[bytes]) -> None:
        self.program: Path = program
        self.folder: Path = folder
        self.process: subprocess.Popen[bytes] = process
        self.is_nomad: bool = program.name == "nomad"
        self.port: int = PORT
        self.cgroup: str = cgroup_of(folder)
        self.headers: dict[str, str] = {}
        self.tls: ssl.SSLContext | None = None

    def call(self, method: str, path: str, body: Any = None) -> Any:
        """Sends one API request and returns the decoded answer."""
        connect = functools.partial(http.client.HTTPSConnection, context=self.tls) if self.tls else http.client.HTTPConnection
        with contextlib.closing(connect("127.0.0.1", self.port, timeout=120)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), self.headers)
            response = connection.getresponse()
            text = response.read()
        if response.status not in (200, 204):
            raise APIError(f"{method} {path}: {response.status} {text[:300].decode(errors='replace')}")
        return json.loads(text) if text else None

    def register(self, job: dict[str, Any]) -> None:
        """Registers a job without waiting for its allocations."""
        self.call("PUT", "/v1/jobs", {"Job": job})

    def require(self, what: str, condition: Callable[[], bool], seconds: float = 300, interval: float = 0.02) -> None:
        """Waits for `condition`, and fails with the end of the agent's log if it does not come."""
        if not wait_until(condition, seconds, interval):
            log = (self.folder / "log").read_text(errors="replace")[-2000:]
            raise TimeoutError(f"{self.program}: timed out waiting until {what}\n{log}")

    def wait_for_allocations(self, job: str, status: str, count: int) -> None:
        """Waits until the job's summary has `count` allocations in `status`: Running, Complete or Failed."""

        def reached() -> bool:
            return sum(group[status] for group in self.call("GET", f"/v1/job/{job}/summary")["Summary"].values()) >= count

        self.require(f"{count} allocations of {job} are {status}", reached)

    def processes(self) -> Iterator[Path]:
        """The /proc entries of the agent and its helpers: supervisor, in-task inits, executors and log monitors."""
        for entry in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                name = os.path.basename((entry / "cmdline").read_bytes().split(b"\0")[0])
                if name in (b"nomad", b"serai", b"serai-supervisor") or "memfd:serai" in os.readlink(entry / "exe"):
                    yield entry

    def pss_megabytes(self, field: str = "Pss") -> float:
        """The proportional set size of `processes`. With `Pss_Anon`, only the part that no file backs."""
        kilobytes = 0
        for entry in self.processes():
            with contextlib.suppress(OSError):
                kilobytes += sum(map(int, re.findall(rf"^{field}: +(\d+)", (entry / "smaps_rollup").read_text(), re.M)))
        return kilobytes / 1024

    def cpu_seconds(self) -> float:
        """The CPU time that the agent's own process has used, to the nanosecond."""
        return _cpu_seconds(self.process.pid)

    def cpu_seconds_with_helpers(self) -> float:
        """The same for all its `processes`."""
        return sum(self.cpu_seconds_by_process().values())

    def cpu_seconds_by_process(self) -> dict[int, float]:
        """The same by process id, without those that end meanwhile."""
        seconds = {}
        for entry in self.processes():
            with contextlib.suppress(OSError):
                seconds[int(entry.name)] = _cpu_seconds(int(entry.name))
        return seconds

    def stop_jobs(self) -> None:
        """Stops every job that has a live allocation and waits for the tasks to end."""

        def live_jobs() -> set[str]:
            allocations = self.call("GET", "/v1/allocations?task_states=false")
            return {each["JobID"] for each in allocations if each["ClientStatus"] in ("pending", "running")}

        for job in live_jobs():
            self.call("DELETE", f"/v1/job/{job}")
        self.require("all tasks have stopped", lambda: not live_jobs(), interval=0.2)


@contextlib.contextmanager
def running_agent(
    program: Path,
    configuration: str = "",
    root: dict[str, str] = BUSYBOX_ROOT,
    drivers: str = "exec,raw_exec",
    has_acls: bool = False,
    bootstraps: bool = True,
    tls: ssl.SSLContext | None = None,
) -> Iterator[Agent]:
    """A new agent with its data on disk and its node ready. Call `enter_namespaces` first; one agent runs at a time.

    `configuration` is merged into the agent's. `root` (its `chroot_env`) and `drivers` apply only to Nomad, which is
    recognised by the name of `program`. With `has_acls`, ACLs are on and `call` uses ROOT_TOKEN, which
    is created unless `bootstraps` is false. `tls` is for a configuration that turns HTTPS on.
    """
    folder = Path(tempfile.mkdtemp(prefix="agent."))
    folder.chmod(0o755)
    common = f"""
        data_dir  = "{folder}/data"
        log_level = "WARN"
        limits {{
          http_max_conns_per_client = 0
        }}
        server {{
          enabled          = true
          bootstrap_expect = 1
        }}
        client {{
          network_interface = "eth0"
          cpu_total_compute = 100000
          gc_max_allocs     = 2000
        }}
    """
    cgroup = cgroup_of(folder)
    own = quiet_nomad_configuration(root, drivers) if program.name == "nomad" else f'client {{ cgroup_parent = "{cgroup}" }}'
    command: list[str | Path] = [program, "agent"]
    for number, text in enumerate((common, own, configuration, "acl { enabled = true }" if has_acls else "")):
        if text:
            (folder / f"{number}.hcl").write_text(text + "\n")
            command += ["-config", folder / f"{number}.hcl"]

    def start(*flags: str) -> Agent:
        with (folder / "log").open("ab") as log:
            started = Agent(program, folder, subprocess.Popen([*command, *flags], env=ENVIRONMENT, stdout=log, stderr=log))
        started.headers = {"X-Nomad-Token": ROOT_TOKEN} if has_acls else {}
        started.tls = tls
        return started

    def bootstrap(first: Agent) -> None:
        if has_acls and bootstraps:
            body = {"BootstrapSecret": ROOT_TOKEN}
            first.require("ACLs are bootstrapped", lambda: bool(first.call("PUT", "/v1/acl/bootstrap", body)), 60)

    if program.name == "nomad":
        # A client that registers before the server has made its keyring is refused and waits up to 30 s to try again.
        server = start()
        bootstrap(server)
        server.require("its keyring exists", lambda: bool(server.call("GET", "/v1/operator/keyring/keys")), 60)
        server.process.send_signal(signal.SIGINT)
        server.process.wait(60)
    agent = start("-client")
    try:
        if not agent.is_nomad:
            bootstrap(agent)
        agent.require("its node is ready", lambda: any(n["Status"] == "ready" for n in agent.call("GET", "/v1/nodes")), 60)
        try:
            yield agent
        finally:
            agent.stop_jobs()
            agent.call("PUT", "/v1/system/gc")
    finally:
        remove_agent(agent, cgroup)


def remove_agent(agent: Agent, cgroup: str) -> None:
    """Ends the agent and its helpers, then removes its mounts, files and cgroups."""
    agent.process.send_signal(signal.SIGINT)
    with contextlib.suppress(subprocess.TimeoutExpired):
        agent.process.wait(30)
    # Only processes of this PID namespace are visible, and all of them were started by this script.
    for entry in agent.processes() if "SERAI_IN_NAMESPACE" in os.environ else ():
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(entry.name), signal.SIGKILL)
    agent.process.kill()
    agent.process.wait()
    wait_until(lambda: not any(agent.processes()), 5, 0.02)
    mounts = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
    if own_mounts := sorted((path for path in mounts if path.startswith(f"{agent.folder}/")), reverse=True):
        subprocess.run(["umount", "--lazy", *own_mounts], check=True)
    shutil.rmtree(agent.folder, ignore_errors=True)
    for top in (*Path("/sys/fs/cgroup").glob(f"{cgroup}*"), *Path("/sys/fs/cgroup").glob(f"*/{cgroup}*")):
        for path, _, _ in os.walk(top, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(path)


def figure(value: float) -> str:
    """A number as the tables show it."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def print_table(serai: dict[str, float], peer: dict[str, float], peer_name: str = "Nomad") -> None:
    """Prints figures, of which less is better, as a Markdown table. The keys name the rows and their units."""
    print(f"| what | Serai | {peer_name} | ratio |\n|---|---|---|---|")
    for what, ours in serai.items():
        theirs = figure(peer[what]) if what in peer else ""
        ratio = f"{figure(peer[what] / ours)} ×" if what in peer and ours > 0 else ""
        print(f"| {what} | {figure(ours)} | {theirs} | {ratio} |")
