#!/usr/bin/env python3
"""Measures two serai-proxy beside two `consul connect proxy`: client, proxy, mutual TLS, proxy, server, all on loopback.

Both pairs have their certificates from one Consul and take turns. Ours run as plain processes, with the file that a client would
write. Run it in a network namespace of its own.
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

SERVER: int = 9000
# Where each pair's callers connect, and where its callee listens.
PORTS: dict[str, tuple[int, int]] = {"serai": (9001, 9002), "consul": (9003, 9004)}


def consul_get(path: str) -> Any:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:8500/v1/{path}", timeout=10) as answer:
        return json.load(answer)


def eventually(attempt: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 60
    while True:
        try:
            return attempt()
        except (OSError, subprocess.CalledProcessError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)  # The interval of the polling.


def write_configurations(folder: Path) -> list[Path]:
    """The files of the caller and the callee."""
    plain, secure = ({"Host": "127.0.0.1", "Port": port} for port in PORTS["serai"])
    service = {"Name": "api", "Targets": [{"Host": "127.0.0.1", "Port": SERVER}], "Intentions": {"AllowsByDefault": True}}
    parts = {
        "web": {"Upstreams": [{"Service": "api", "Address": plain, "Instances": [secure]}]},
        "api": {"Inbound": {"Address": secure, "Services": [service]}},
    }
    paths = []
    for name, part in parts.items():
        leaf = eventually(lambda name=name: consul_get(f"agent/connect/ca/leaf/{name}"))
        roots = consul_get("agent/connect/ca/roots")
        common = {
            "Service": name,
            "Roots": {"TrustDomain": roots["TrustDomain"], "Certificates": [root["RootCert"] for root in roots["Roots"]]},
            "Certificates": {name: {"Certificate": leaf["CertPEM"], "PrivateKey": leaf["PrivateKeyPEM"]}},
        }
        (folder / name).mkdir()
        paths.append(folder / name / "proxy.json")
        paths[-1].write_text(json.dumps(common | part))
    return paths


def megabytes(processes: list[subprocess.Popen[bytes]], field: str) -> float:
    """The mean of a field of smaps_rollup."""
    lines = [line.split() for process in processes for line in Path(f"/proc/{process.pid}/smaps_rollup").read_text().splitlines()]
    return statistics.mean(int(words[1]) for words in lines if words[0] == f"{field}:") / 1024


def measure(load: Callable[[str, int], list[float]], rounds: int) -> dict[str, dict[str, float]]:
    """The medians of all rounds, by figure and pair."""
    samples: dict[str, dict[str, list[float]]] = {}
    for _ in range(rounds):
        direct = {mode: statistics.median(load(mode, SERVER)) for mode in ("echo", "connect")}
        for pair, (port, _) in PORTS.items():
            echoes = load("echo", port)
            figures = {
                "throughput of one connection, MB/s": load("stream", port)[0] / 1e6,
                "added to a round trip, median µs": statistics.median(echoes) - direct["echo"],
                "a round trip, 99th percentile µs": statistics.quantiles(echoes, n=100)[-1],
                "added to a new connection, median µs": statistics.median(load("connect", port)) - direct["connect"],
            }
            for figure, value in figures.items():
                samples.setdefault(figure, {}).setdefault(pair, []).append(value)
    return {figure: {pair: statistics.median(values) for pair, values in pairs.items()} for figure, pairs in samples.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with serai-proxy")
    parser.add_argument("--consul", type=Path, required=True)
    parser.add_argument("--seconds", type=float, default=1, help="of each measurement")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))

        def start(*command: object) -> subprocess.Popen[bytes]:
            environment = {"PATH": os.environ["PATH"], "CHECKPOINT_DISABLE": "1"}
            process = subprocess.Popen(map(str, command), env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        def load(mode: str, port: int, seconds: float = options.seconds) -> list[float]:
            result = subprocess.run([folder / "load", mode, str(port), str(seconds)], check=True, capture_output=True, timeout=120)
            return [float(line) for line in result.stdout.split()]

        subprocess.run(["cc", "-O2", "-pthread", "-o", folder / "load", Path(__file__).with_name("proxy_load.c")], check=True)
        start(folder / "load", "serve", SERVER)
        start(options.consul, "agent", "-dev", "-bind", "127.0.0.1", "-log-level", "err", "-hcl", "disable_update_check=true")
        plain, secure = PORTS["consul"]
        theirs = (options.consul, "connect", "proxy", "-log-level", "err", "-service")
        pairs = {"serai": [start(options.programs / "serai-proxy", path) for path in write_configurations(folder)]}
        pairs["consul"] = [
            start(*theirs, "web", "-upstream", f"api:{plain}"),
            start(*theirs, "api", "-service-addr", f"127.0.0.1:{SERVER}", "-listen", f"127.0.0.1:{secure}", "-register"),
        ]
        for port, _ in PORTS.values():
            eventually(lambda port=port: load("echo", port, 0.05))
        results = measure(load, options.rounds)
        for field in ("Rss", "Pss"):
            results[f"memory of one proxy afterwards, {field.upper()} MB"] = {pair: megabytes(pairs[pair], field) for pair in pairs}
    print(f"{'':44}{'serai':>10}{'consul':>10}{'ratio':>8}")
    for figure, values in results.items():
        print(f"{figure:44}{values['serai']:10.1f}{values['consul']:10.1f}{values['serai'] / values['consul']:8.2f}")


if __name__ == "__main__":
    main()
