"""Two private services on one port, and a caller that keeps trying both, by name and by address."""

import json
from pathlib import Path

from cluster import Cluster

# Views cover only the default namespace.
NAMESPACE: str = "private"
SERVICES: list[str] = ["db", "cache"]
PORT: int = 8000

JOB: str = """
    job "%(name)s" {
      group "app" {
        %(group)s
        update { max_parallel = 0 }
        task "main" {
          driver = "raw_exec"
          config {
            command = "busybox"
            args    = ["sh", "-c", %(script)s]
          }
        }
      }
    }
"""
# Appends a line for each call: the target, and then the answer if there is one.
CALLER: str = """
    while sleep 0.5; do
      for target in $(cat %(targets)s); do
        echo $target $(busybox timeout 2 busybox wget -qO- http://$target:%(port)d/ 2>/dev/null) >>%(log)s &
      done
      wait
    done
"""


class PrivateServices:
    """Its methods raise if the caller misses a service that it uses, or reaches one in any other way."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self._cluster: Cluster = cluster
        self._folder: Path = folder
        self._targets: Path = folder / "targets"
        # The log of each version of the caller, with the services that it uses.
        self._versions: list[tuple[Path, list[str]]] = []

        self._targets.touch()
        cluster.request("PUT", f"namespace/{NAMESPACE}", json.dumps({"Name": NAMESPACE}).encode())
        for name in SERVICES:
            service = f'service {{\nname = "{name}"\nport = {PORT}\nprivate = true\n}}'
            self._submit(name, service, f"cd $NOMAD_TASK_DIR; echo {name} >index.html; exec busybox httpd -f -p {PORT}")

    def use(self, services: list[str]) -> None:
        """Runs a new version of the caller."""
        log = self._folder / f"calls-{len(self._versions)}.log"
        log.touch()
        self._versions.append((log, services))
        self._submit("web", f"uses = {json.dumps(services)}", CALLER % {"targets": self._targets, "port": PORT, "log": log})

    def replace(self, service: str) -> None:
        for allocation in self._running(service):
            self._cluster.request("PUT", f"allocation/{allocation}/stop?namespace={NAMESPACE}")

    def check(self) -> None:
        """Waits for new calls to every target, and judges all calls so far."""
        log, used = self._versions[-1]
        earlier = len(_calls(log))

        def is_called() -> bool:
            addresses = [self._address(service) for service in SERVICES]
            self._targets.write_text(" ".join(SERVICES + [each for each in addresses if each]))
            calls = _calls(log)[earlier:]
            is_tried = {call[0] for call in calls}.issuperset(SERVICES + addresses)
            return is_tried and all([service, service] in calls for service in used)

        self._cluster.require(f"the caller has reached {used}, and has tried the rest", is_called)
        for path, allowed in self._versions:
            for target, *answer in _calls(path):
                if answer and not (target in allowed and answer == [target]):
                    raise RuntimeError(f"a caller that uses {allowed} got the answer {answer} from {target}")

    def _address(self, service: str) -> str | None:
        """The service's own address on its bridge."""
        for allocation in self._running(service):
            record = json.loads(self._cluster.request("GET", f"allocation/{allocation}?namespace={NAMESPACE}"))
            return (record["NetworkStatus"] or {}).get("Address")
        return None

    def _running(self, job: str) -> list[str]:
        stubs = json.loads(self._cluster.request("GET", f"job/{job}/allocations?namespace={NAMESPACE}"))
        return [stub["ID"] for stub in stubs if (stub["DesiredStatus"], stub["ClientStatus"]) == ("run", "running")]

    def _submit(self, name: str, group: str, script: str) -> None:
        self._cluster.submit(JOB % {"name": name, "group": group, "script": json.dumps(script)}, NAMESPACE)


def _calls(log: Path) -> list[list[str]]:
    return [line.split() for line in log.read_text().splitlines()]
