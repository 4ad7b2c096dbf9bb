#!/usr/bin/env python3
"""Measures how long a single instance is down when it is updated to an image that its node does not have."""

import http.client
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from agents import HOST, Agent, argument_parser, enter_namespaces, print_table, wait_until
from containers import IMAGE, REGISTRY, container_agent, container_job, running_registry
from pull import run, sample

PORT: int = 8080
TYPO_SECONDS: int = 20


def server(version: str, folder: str = "/tmp") -> list[str]:
    """The arguments of a shell that serves its version."""
    return ["-c", f"echo -n {version} > {folder}/index.html; exec busybox httpd -f -p {PORT} -h {folder}"]


def answer() -> str | None:
    """The version that is served now."""
    connection = http.client.HTTPConnection(HOST, PORT, timeout=0.25)
    try:
        connection.request("GET", "/")
        return connection.getresponse().read().decode()
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def gap(change: Callable[[], object], version: str, seconds: float = 300) -> float:
    """The milliseconds from the last answer of another version to the first of this one, or to the end of the time."""
    last = time.perf_counter()
    end = last + seconds
    change()
    while (found := answer()) != version:
        now = time.perf_counter()
        last = now if found else last
        if now > end:
            return (now - last) * 1000
        time.sleep(0.002)
    return (time.perf_counter() - last) * 1000


def push_images(count: int, megabytes: int) -> list[str]:
    """Busybox with one more layer, which no two of the images share."""
    listing = b"\0".join(bytes(path)[1:] for path, _ in sample(megabytes))
    names = [f"{REGISTRY}/large:{number}" for number in range(count)]
    for number, name in enumerate(names):
        with tempfile.TemporaryDirectory() as folder:
            image, layer = f"{folder}/oci:1", f"{folder}/layer.tar"
            run("skopeo", "--insecure-policy", "copy", "--src-tls-verify=false", f"docker://{IMAGE}", f"oci:{image}")
            run("tar", "-C", "/", "-cf", layer, f"--transform=s,^,files{number}/,", "--null", "-T", "-", text=listing)
            run("umoci", "raw", "add-layer", "--image", image, layer)
            run("skopeo", "--insecure-policy", "copy", "--dest-tls-verify=false", f"oci:{image}", f"docker://{name}")
    return names


def job(image: str, version: str) -> dict[str, Any]:
    """One instance with a static port. As a container's first process the server would ignore SIGTERM."""
    result = container_job("web", {"image": image, "command": "sh", "args": server(version), "network_mode": "host"}, "service")
    group = result["TaskGroups"][0]
    group["Networks"] = [{"ReservedPorts": [{"Label": "http", "Value": PORT}]}]
    group["Update"] = {"MinHealthyTime": 1_000_000_000, "AutoRevert": True}
    group["Tasks"][0]["KillSignal"] = "SIGKILL"
    del group["RestartPolicy"], group["ReschedulePolicy"]
    return result


def update(agent: Agent, image: str, version: str, seconds: float = 300) -> float:
    """The gap of one update, after the deployment before it."""
    agent.require("the deployment is over", lambda: (agent.call("GET", "/v1/job/web/deployment") or {}).get("Status") == "successful")
    return gap(lambda: agent.register(job(image, version)), version, seconds)


def measure(program: Path, peers: Path, images: list[str], megabytes: int) -> dict[str, float]:
    """The figures of one orchestrator."""
    with container_agent(program, peers) as agent:
        agent.register(job(IMAGE, "first"))
        cached = [update(agent, IMAGE, f"cached{number}") for number in range(len(images))]
        pulled = [update(agent, image, f"pulled{number}") for number, image in enumerate(images)]
        typo = update(agent, f"{REGISTRY}/typo:1", "typo", TYPO_SECONDS)
        agent.stop_jobs()
        return {
            "down in an update with a cached image, ms p50": statistics.median(cached),
            f"the same with a new image of {megabytes} MB, ms p50": statistics.median(pulled),
            f"down in the {TYPO_SECONDS} s after a mistyped image, ms": typo,
        }


def alone(rounds: int) -> float:
    """The gap when this script kills the server and starts the next."""
    with tempfile.TemporaryDirectory() as folder:
        running = [subprocess.Popen(["busybox", "sh", *server("0", folder)])]

        def replace() -> None:
            running[-1].kill()
            running[-1].wait()
            running.append(subprocess.Popen(["busybox", "sh", *server(str(len(running)), folder)]))

        wait_until(lambda: answer() == "0", 10)
        gaps = [gap(replace, str(number + 1)) for number in range(rounds)]
        running[-1].kill()
        running[-1].wait()
    return statistics.median(gaps)


def main() -> None:
    """Measures Serai, then Nomad if it is given."""
    parser = argument_parser(__doc__)
    parser.add_argument("--peers", type=lambda path: Path(path).resolve(), required=True, help="unpacked docker packages")
    parser.add_argument("--rounds", type=int, default=5, help="updates of each kind")
    parser.add_argument("--megabytes", type=int, default=200, help="of the files in an image")
    arguments = parser.parse_args()
    enter_namespaces()
    with running_registry(arguments.peers):
        sizes = (arguments.peers, push_images(arguments.rounds, arguments.megabytes), arguments.megabytes)
        serai = measure(arguments.programs / "serai", *sizes)
        print_table(serai, measure(arguments.nomad, *sizes) if arguments.nomad else {}, "Nomad with Docker")
        print(f"\nThe program's own stop and start: {alone(arguments.rounds):.1f} ms")


if __name__ == "__main__":
    main()
