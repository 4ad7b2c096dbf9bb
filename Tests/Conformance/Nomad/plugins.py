#!/usr/bin/env python3
"""plugins.py PROGRAM...: runs the plugins of Tests/Support/Plugins on each agent and compares what a user sees.

Each PROGRAM is `serai` or `nomad`. Needs root; it runs in network and mount namespaces of its own.
"""

import contextlib
import json
import os
import pty
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any, Callable

INSTALL = Path(__file__).resolve().parents[2] / "Support/Plugins/install.sh"
ISOLATE = """mount -t tmpfs tmpfs /run && ip link set lo up && ip link add eth0 type veth peer name eth0p &&
ip address add 10.99.0.1/24 dev eth0 && ip link set eth0p up && ip link set eth0 up && exec "$@" """
SETTINGS = """
data_dir = "FOLDER/data"
plugin_dir = "FOLDER/plugins"
bind_addr = "127.0.0.1"
disable_update_check = true
advertise {
  http = "127.0.0.1"
  rpc = "127.0.0.1"
  serf = "127.0.0.1"
}
server {
  enabled = true
  bootstrap_expect = 1
}
client {
  enabled = true
  servers = ["127.0.0.1"]
  network_interface = "eth0"
  CGROUP
  cni_path = "/usr/lib/cni"
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist" = "script"
  }
}
telemetry { publish_allocation_metrics = true }
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
plugin "script" {
  config { greeting = "good day" }
}
plugin "widget" {
  config { count = 2 }
}
"""
JOB = """
job "j" {
  group "g" {
    network {
      mode = "bridge"
      port "web" { to = 80 }
    }
    task "t" {
      driver = "script"
      config {
        script = <<-END
          trap 'echo hup' HUP; trap 'echo bye; exit 3' TERM
          echo "$TOLD"; ip -brief link | cut -c1-4; echo problem >&2
          while :; do sleep 0.1; done
        END
        tags = ["${NOMAD_TASK_NAME}", 7]
        labels = { a = "b" }
        limits { files = "64" }
        rule { path = "/a" }
        rule {
          path = "/b"
          weight = -200
        }
        named "x" { path = "/x" }
      }
      resources {
        cpu = 50
        memory = 64
        device "acme/widget" {
          count = 2
          constraint {
            attribute = "${device.attr.memory}"
            operator = ">"
            value = "1 GiB"
          }
        }
      }
    }
  }
}
"""


def get(path: str) -> Any:
    with urllib.request.urlopen("http://127.0.0.1:4646/v1/" + path, timeout=30) as answer:
        return json.load(answer)


def eventually(what: str, look: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, LookupError, TypeError):
            if found := look():
                return found
        time.sleep(0.2)  # The interval of the polling.
    raise TimeoutError(what)


class Agent:
    def __init__(self, program: str, folder: Path) -> None:
        self.program, self.folder = program, folder
        subprocess.run([INSTALL, folder], check=True)
        own = f'cgroup_parent = "{folder.name}"' if Path(program).name == "serai" else ""
        (folder / "agent.hcl").write_text(SETTINGS.replace("FOLDER", str(folder)).replace("CGROUP", own))
        self.start()

    def start(self) -> None:
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(
                [self.program, "agent", "-config", self.folder / "agent.hcl"], stdout=log, stderr=log
            )
        eventually("a ready node", lambda: get("nodes")[0]["Status"] == "ready")

    def run(self, *arguments: str, text: str = "") -> tuple[int, str, str]:
        done = subprocess.run(
            [self.program, *arguments], input=text, capture_output=True, text=True, timeout=90, check=False
        )
        return done.returncode, done.stdout, done.stderr

    def pid(self, plugin: str) -> int:
        return int((self.folder / f"{plugin}.pid").read_text())


def observe(agent: Agent) -> dict[str, Any]:
    seen: dict[str, Any] = {}
    node = "node/" + get("nodes")[0]["ID"]
    devices = eventually("devices", lambda: get(node)["NodeResources"]["Devices"])[0]
    seen["devices"] = [
        [one["ID"] for one in devices["Instances"]],
        {name: [value.get(key) for key in ("Int", "Bool")] for name, value in devices["Attributes"].items()},
    ]
    seen["attribute"] = eventually("the driver", lambda: get(node)["Attributes"]["driver.script.greeting"])
    seen["submitted"] = agent.run("job", "run", "-detach", "-", text=JOB)[0]
    alloc = eventually(
        "a running task", lambda: [one["ID"] for one in get("job/j/allocations") if one["ClientStatus"] == "running"]
    )[0]

    def logs(*flags: str) -> list[str]:
        return agent.run("alloc", "logs", *flags, alloc)[1].splitlines()

    def state() -> Any:
        return get("allocation/" + alloc)["TaskStates"]["t"]

    def hang_up(count: int) -> bool:
        if logs().count("hup") < count:
            agent.run("alloc", "signal", "-s", "SIGHUP", alloc)
        return logs().count("hup") >= count

    seen["stderr"] = eventually("output", lambda: logs("-stderr"))
    told = json.loads(logs()[0])
    told["devices"] = sorted(told["devices"]["WIDGETS"].split(","))
    seen["told"], seen["links"] = told, logs()[1:]
    seen["event"] = eventually(
        "an event", lambda: [one["DisplayMessage"] for one in state()["Events"] if one["Type"] == "Driver"]
    )
    seen["exec"] = agent.run(
        "alloc", "exec", "-t=false", alloc, "sh", "-c", "wc -c; echo e >&2; exit 5", text="x" * 1000000
    )
    master, peer = pty.openpty()
    subprocess.run(
        [agent.program, "alloc", "exec", "-t", alloc, "sh", "-c", "test -t 0 && echo terminal"],
        stdin=peer,
        stdout=peer,
        timeout=90,
        check=True,
    )
    seen["terminal"] = os.read(master, 100).decode()

    def usage() -> Any:
        found = get(f"client/allocation/{alloc}/stats")["Tasks"]["t"]["ResourceUsage"]
        summary = get("client/stats")["DeviceStats"][0]["InstanceStats"]["W0"]["Summary"]
        return [
            found["MemoryStats"]["RSS"],
            round(found["CpuStats"]["Percent"] / 2.5),
            summary["IntNumeratorVal"],
            summary["Unit"],
        ]

    seen["usage"] = eventually("statistics", usage)
    eventually("a signal", lambda: hang_up(1))
    count = logs().count("hup")
    os.kill(agent.pid("script"), signal.SIGKILL)
    eventually("a signal after the plugin's crash", lambda: hang_up(count + 1))
    agent.process.terminate()
    agent.process.wait()
    agent.start()
    count = eventually("logs after the agent's restart", logs).count("hup")
    eventually("a signal after the agent's restart", lambda: hang_up(count + 1))
    agent.run("job", "stop", "-detach", "j")
    eventually("the task's end", lambda: state()["State"] == "dead")
    seen["end"] = [
        logs()[-1],
        state()["Restarts"],
        [one["ExitCode"] for one in state()["Events"] if one["Type"] == "Terminated"],
    ]
    return seen


def trial(program: str) -> dict[str, Any]:
    # Under nohup, Nomad would pass the ignored signal on to the task, whose shell could then not trap it.
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    with tempfile.TemporaryDirectory(prefix="serai-plugins-", ignore_cleanup_errors=True) as folder:
        os.environ["TMPDIR"] = folder
        agent = Agent(program, Path(folder))
        try:
            return observe(agent)
        except Exception:
            print((agent.folder / "log").read_text()[-6000:], file=sys.stderr)
            raise
        finally:
            agent.run("job", "stop", "-detach", "-purge", "j")
            with contextlib.suppress(TimeoutError):
                eventually(
                    "no allocation", lambda: agent.run("system", "gc") and not list(agent.folder.glob("data/alloc/*-*"))
                )
            agent.process.send_signal(signal.SIGINT)
            agent.process.wait()
            eventually("no control group", lambda: remove_cgroups(agent.folder.name))


def remove_cgroups(name: str) -> bool:
    """Ends what the agent has left in its control groups, such as its supervisor, and removes them."""
    for top in (*Path("/sys/fs/cgroup").glob(name), *Path("/sys/fs/cgroup").glob(f"*/{name}")):
        for path, _, _ in os.walk(top, topdown=False):
            for pid in Path(path, "cgroup.procs").read_text().split():
                os.kill(int(pid), signal.SIGKILL)
            os.rmdir(path)
    return True


def main() -> int:
    if sys.argv[1] == "--one":
        print(json.dumps(trial(sys.argv[2])))
        return 0
    results = []
    for program in sys.argv[1:]:
        command = [
            "unshare",
            "--net",
            "--mount",
            "sh",
            "-c",
            ISOLATE,
            "sh",
            __file__,
            "--one",
            os.path.abspath(program),
        ]
        results.append(json.loads(subprocess.check_output(command, env={**os.environ, "CHECKPOINT_DISABLE": "1"})))
    differences = 0
    for name, first in results[0].items():
        values = [result[name] for result in results]
        is_same = all(value == first for value in values)
        differences += not is_same
        print("same     " if is_same else "DIFFERENT", name, json.dumps(first if is_same else values))
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())
