#!/usr/bin/env python3
"""Runs the same docker jobs on Serai and on Nomad with dockerd, and compares what the tasks see. Needs root."""

import re
import sys
import urllib.request
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks"))

from agents import PORT, Agent, argument_parser, enter_namespaces  # noqa: E402
from containers import container_agent, container_job, running_registry  # noqa: E402

# Each probe prints one line. Differences that docs/start/differences.md lists are not probed.
PROBES: dict[str, str] = {
    "process": "echo $$ $PWD $(umask)",
    "user": "id",
    "rights": "grep -E '^(Cap(Prm|Eff|Bnd|Amb)|NoNewPrivs|Seccomp):' /proc/self/status",
    "variables": "env | cut -d= -f1 | grep -v '^NOMAD_' | sort; echo $HOME $PATH $FROM_IMAGE",
    "nomad variables": "echo $NOMAD_ALLOC_DIR $NOMAD_TASK_DIR $NOMAD_SECRETS_DIR $NOMAD_PORT_http $NOMAD_MEMORY_LIMIT",
    "root": "ls /; stat -c %U:%a / /work /data/seed",
    "writable": "for d in / /tmp /data /dev /dev/shm /local /secrets /alloc/data /sys /proc/sys; do touch $d/.t && echo $d; done",
    "etc": "for f in hosts hostname resolv.conf; do test -w /etc/$f && echo $f; done; test $(hostname) = $(cat /etc/hostname); echo $?",
    "devices": "ls /dev | grep -vx -e core -e console | head -40; df -k /dev/shm | awk 'NR > 1 { print $2 }'",
    "streams": "for n in 0 1 2; do stat -L -c %F /proc/$$/fd/$n; done",
    "network": "ls /sys/class/net | grep -x -e lo -e eth0; cat /proc/sys/net/ipv4/ip_unprivileged_port_start",
    "names": "grep -w db /etc/hosts; grep -e 192.0.2 -e example /etc/resolv.conf | sort; hostname | grep -x box",
    "dropping root": "chown app /data/seed && /bin/setpriv --reuid app --regid app --init-groups id",
    "limits": "cat /proc/sys/kernel/msgmax; ulimit -n | grep -x 100; cat /proc/self/oom_score_adj",
    "mounts": "cat /run/key /named/seed; stat -f -c %T /scratch; stat -c %a /scratch; touch /new/f && echo new",
    "refused": "mount -t tmpfs none /tmp && echo mount; unshare -n true && echo unshare; hostname x && echo hostname",
}

VOLUME: dict[str, str] = {"type": "volume", "source": "named", "target": "/named"}
CASES: dict[str, dict[str, Any]] = {
    "defaults": {},
    "named user": {"User": "app"},
    "numeric user": {"User": "77:50", "group_add": ["app"]},
    "host network": {"network_mode": "host"},
    "no network": {"network_mode": "none"},
    "ports and names": {
        "ports": ["http"],
        "hostname": "box",
        "extra_hosts": ["db:192.0.2.7"],
        "dns_servers": ["192.0.2.53"],
        "dns_search_domains": ["example.test"],
    },
    "locked down": {"readonly_rootfs": True, "cap_drop": ["all"], "cap_add": ["chown"], "security_opt": ["no-new-privileges"]},
    "limits": {"shm_size": 1 << 20, "ulimit": [{"nofile": "100:200"}], "sysctl": [{"kernel.msgmax": "4321"}], "oom_score_adj": 7},
    "mounts": {
        "volumes": ["secrets/key:/var/run/key:ro", "local/new:/new"],
        "mount": [{"type": "tmpfs", "target": "/scratch"}, VOLUME],
    },
    "terminal": {"tty": True, "interactive": True, "work_dir": "/tmp"},
}


def run(agent: Agent, name: str, case: dict[str, Any]) -> dict[str, str]:
    """The answer to each probe."""
    script = "\n".join(f'echo "{probe}=$( ({text}) 2> /dev/null | xargs)"' for probe, text in PROBES.items())
    config = {key: value for key, value in case.items() if key != "User"}
    # Nomad's log collector misses the output of a container that ends at once.
    job = container_job(name.replace(" ", "-"), config | {"command": "sh", "args": ["-c", script + "\nsleep 2"]})
    group = job["TaskGroups"][0]
    group["Networks"] = [{"DynamicPorts": [{"Label": "http", "To": 8080}]}]
    group["Tasks"][0] |= {"User": case.get("User", ""), "Templates": [{"EmbeddedTmpl": "key", "DestPath": "secrets/key"}]}
    agent.register(job)

    def ended() -> list[dict[str, Any]]:
        allocations = agent.call("GET", f"/v1/job/{job['ID']}/allocations")
        return [each for each in allocations if each["ClientStatus"] in ("complete", "failed")]

    agent.require(f"{name} has ended", lambda: bool(ended()), 120, 0.2)
    allocation = ended()[0]
    if allocation["ClientStatus"] == "failed":
        return {"failed": str([event["DisplayMessage"] for event in allocation["TaskStates"]["task"]["Events"]])}
    url = f"http://127.0.0.1:{PORT}/v1/client/fs/logs/{allocation['ID']}?task=task&type=stdout&plain=true"
    with urllib.request.urlopen(url) as answer:
        return dict(re.findall(r"^([a-z ]+)=(.*?)\r?$", answer.read().decode(), re.M))


def main() -> None:
    """Prints the differences, and fails if there are any."""
    parser = argument_parser(__doc__)
    parser.add_argument("--peers", type=lambda path: Path(path).resolve(), required=True, help="unpacked docker packages")
    arguments = parser.parse_args()
    if not arguments.nomad:
        parser.error("--nomad is required")
    enter_namespaces()
    views: list[dict[str, dict[str, str]]] = []
    with running_registry(arguments.peers):
        for program in (arguments.programs / "serai", arguments.nomad):
            with container_agent(program, arguments.peers) as agent:
                views.append({name: run(agent, name, case) for name, case in CASES.items()})
    serai, nomad = views
    pairs = [(name, probe) for name in CASES for probe in ("failed", *PROBES)]
    different = [
        (name, probe)
        for name, probe in pairs
        if serai[name].get(probe) != nomad[name].get(probe) or (probe in serai[name]) == (probe == "failed")
    ]
    for name, probe in different:
        print(f"{name}, {probe}:\n  Serai: {serai[name].get(probe)}\n  Nomad: {nomad[name].get(probe)}")
    print(f"{len(CASES)} jobs with {len(PROBES)} probes each: {len(different)} differences")
    sys.exit(1 if different else 0)


if __name__ == "__main__":
    main()
