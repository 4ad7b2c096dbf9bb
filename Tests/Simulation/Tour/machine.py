"""A host for one agent, made of network, mount and PID namespaces and plugged into a bridge."""

import json
import os
import re
import signal
import subprocess
import threading
from pathlib import Path

from agents import ENVIRONMENT, PORT
from api import API
from cleanup import children_of, kill_with_child, remove_cgroups

SUBNET: str = "10.88.0"
GATEWAY: str = f"{SUBNET}.254"
RPC_PORT: int = 4647

# The shell stays as PID 1 to reap orphans. An agent recognises a reboot by the new boot ID.
BOOT: str = """
    mount -t tmpfs -o mode=755 tmpfs /run
    mount -t tmpfs tmpfs /dev/shm
    ln -s "$1" /run/witness
    cat /proc/sys/kernel/random/uuid >/run/boot_id
    mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
    printf systemd >/proc/self/comm
    echo booted
    sleep infinity & wait
"""

# An agent stops its tasks with itself only if PID 1 is called systemd, and systemctl says that the host is stopping.
ANNOUNCE_SHUTDOWN: str = r"""
    mkdir -p /run/systemd/system /run/bin
    printf '#!/bin/sh\necho stopping\n' >/run/bin/systemctl
    chmod +x /run/bin/systemctl
    touch /run/bin/systemd-run
    mount -t overlay -o lowerdir=/run/bin:/usr/bin overlay /usr/bin
"""
# systemd's default for stopping a unit.
STOP_TIMEOUT_SECONDS: int = 90
GO_PANIC_STATUS: int = 2


def _ip(*commands: str, prefix: tuple[str, ...] = ()) -> None:
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def create_bridge() -> None:
    # Without an address of its own, a bridge changes its MAC address as ports come and go.
    _ip("link add hub address 02:00:00:00:00:fe up type bridge", f"address add {GATEWAY}/24 dev hub")


class AgentExit(RuntimeError):
    """An agent has ended by itself."""


class AgentPanic(AgentExit):
    """A Go program has ended with a panic."""


class Machine:
    """Its disk, in the round's folder, survives a power cut."""

    def __init__(self, name: str, host_number: int, program: Path, folder: Path) -> None:
        self.name: str = name
        self.address: str = f"{SUBNET}.{host_number}"
        self.api: API = API(self.address)
        self.cgroup: str = f"{folder.name}-{name}"
        self.disk: Path = folder / "disks" / name
        self.volume: Path = folder / "disks" / f"{name}.volume"
        self.witness_socket: Path = folder / "disks" / f"{name}.socket"
        self.configuration: Path = folder / "results" / name
        # Held by the fault that the machine is in.
        self.fault: threading.Lock = threading.Lock()
        self.is_paused: bool = False

        self._program: Path = program
        self._mac_address: str = f"02:00:00:00:00:{host_number:02x}"
        self._log: Path = folder / "results" / f"{name}.log"
        self._clock: Path = folder / "disks" / f"{name}.clock"
        # On a cloud machine, the agent must not look for the metadata service.
        self._environment: dict[str, str] = ENVIRONMENT | {"SERAI_DMI_DIR": "/nonexistent"}
        self._unshare: subprocess.Popen[bytes] | None = None
        self._agent: subprocess.Popen[bytes] | None = None
        self._enter: tuple[str, ...] = ()

    @property
    def is_running(self) -> bool:
        return self._agent is not None and not self.is_paused

    def power_on(self) -> None:
        unshare = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
        self._unshare = subprocess.Popen([*unshare, "sh", "-ec", BOOT, "sh", self.witness_socket], stdout=subprocess.PIPE)
        if not (self._unshare.stdout and self._unshare.stdout.readline()):
            raise RuntimeError(f"failed to create the namespaces of {self.name}")

        pid = self._unshare.pid
        self._enter = ("nsenter", f"--target={pid}", "--net", "--mount", f"--pid=/proc/{pid}/ns/pid_for_children")
        _ip(f"link add {self.name} up master hub type veth peer name eth0 address {self._mac_address} netns {pid}")
        _ip(
            "link set lo up",
            "link set eth0 up",
            f"address add {self.address}/24 dev eth0",
            f"route add default via {GATEWAY}",
            prefix=self._enter,
        )
        self.start_agent()

    def power_off(self) -> None:
        # The cable goes first: a host without power does not close its connections.
        self.disconnect()
        # The kernel would delete the link with its namespace, but maybe too late for the next boot. So hold that open.
        with open(f"/proc/{self._pid(self._unshare)}/ns/net", "rb"):
            agent = self._agent
            self._agent = None
            for wrapper in filter(None, (self._unshare, agent)):
                kill_with_child(wrapper)
            _ip(f"link delete {self.name}")
        remove_cgroups(self.cgroup)

    def start_agent(self) -> None:
        environment = [f"{name}={value}" for name, value in self._environment.items()]
        command = [*self._enter, "env", *environment, str(self._program), "agent", f"-config={self.configuration}"]
        with self._log.open("ab") as log:
            self._agent = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)

    def setup(self, command: str, *arguments: str) -> list[str]:
        """Runs `serai setup` on the machine's files, which needs no power. Returns the join tokens that it prints."""
        line = [str(self._program), "setup", command, f"-config={self.configuration}", *arguments]
        return re.findall(r"echo (\S+) \|", subprocess.check_output(line, env=self._environment, text=True))

    def create_management_token(self) -> str | None:
        """Asks as the server's operator. None while there is no leader."""
        line = [*self._enter, str(self._program), "acl", "token", "create", "-type=management", "-json"]
        environment = ENVIRONMENT | {"NOMAD_ADDR": f"http://{self.address}:{PORT}"}
        result = subprocess.run(line, env=environment, capture_output=True, check=False)
        return json.loads(result.stdout)["SecretID"] if result.returncode == 0 else None

    def kill_agent(self) -> None:
        if agent := self._agent:
            self._agent = None
            kill_with_child(agent)

    def shut_down(self) -> None:
        """Stops the agent as systemd does before it turns the host off."""
        agent = self._agent
        assert agent, "faults hit only machines that are running"
        subprocess.run([*self._enter, "sh", "-ec", ANNOUNCE_SHUTDOWN], check=True)

        self._agent = None
        for pid in children_of(agent):
            os.kill(pid, signal.SIGTERM)
        agent.wait(STOP_TIMEOUT_SECONDS)

    def check_agent(self) -> None:
        """Raises if the agent has exited without being killed."""
        agent = self._agent
        if agent and agent.poll() is not None and agent is self._agent:
            log = self._log.read_text(errors="replace")
            kind = AgentPanic if agent.returncode == GO_PANIC_STATUS and "\npanic: " in log else AgentExit
            raise kind(f"the agent of {self.name} exited with status {agent.returncode}:\n{log[-2000:]}")

    def pause(self) -> None:
        self.is_paused = True
        os.killpg(self._pid(self._agent), signal.SIGSTOP)

    def resume(self) -> None:
        os.killpg(self._pid(self._agent), signal.SIGCONT)
        self.is_paused = False

    def disconnect(self) -> None:
        _ip(f"link set {self.name} nomaster")

    def connect(self) -> None:
        _ip(f"link set {self.name} master hub")

    def rpc_callers(self) -> set[str]:
        """The addresses that have a connection to this server."""
        command = [*self._enter, "ss", "--no-header", "--numeric", "--tcp", "state", "established", f"sport = {RPC_PORT}"]
        return {line.split()[-1].rpartition(":")[0] for line in subprocess.check_output(command, text=True).splitlines()}

    def use_fake_clock(self) -> None:
        """Makes agents that start from now on follow `set_clock`."""
        library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
        if library is None:
            raise RuntimeError("clock steps need libfaketime: `make setup` installs it")

        self.set_clock(0)
        self._environment |= {
            "LD_PRELOAD": str(library),
            "FAKETIME_TIMESTAMP_FILE": str(self._clock),
            "FAKETIME_CACHE_DURATION": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }

    def set_clock(self, seconds_ahead: int) -> None:
        draft = self._clock.with_suffix(".new")
        draft.write_text(f"{seconds_ahead:+}")
        draft.replace(self._clock)

    @staticmethod
    def _pid(process: subprocess.Popen[bytes] | None) -> int:
        assert process, "faults hit only machines that are running"
        return process.pid
