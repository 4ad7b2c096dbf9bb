#!/usr/bin/env python3
"""Measures what a program pays for running in an exec task on the bridge, beside the same program on the host.

Needs root and Java. The two take turns, so that both meet the same load.
"""

import socket
import statistics
import subprocess
import tempfile
import threading
from typing import TextIO

from agents import HOST, argument_parser, busybox_job, enter_namespaces, figure, running_agent

NAME_SERVER: str = "127.0.0.53"
ROWS: dict[str, str] = {
    "files": "opening and closing a file under `/usr`, µs",
    "python": "starting Python and importing `json`, µs",
    "java": "`java -version`, µs",
    "lookup": "a forwarded DNS lookup, µs",
}
# Answers each name of a function with the microseconds that one of its operations took.
PROGRAM: str = """
import glob, os, socket, subprocess, sys, time
paths = sorted(glob.glob(os.path.dirname(os.__file__) + "/**/*.py", recursive=True))[:500]
def files():
    for path in paths:
        os.close(os.open(path, os.O_RDONLY))
    return len(paths)
def run(*command):
    subprocess.run(command, check=True, stderr=subprocess.DEVNULL, env={})
    return 1
def python():
    return run("/usr/bin/python3", "-c", "import json")
def java():
    return run("/usr/bin/java", "-Xmx64m", "-XX:+UseSerialGC", "-version")
def lookup():
    for _ in range(50):
        socket.gethostbyname(f"n{time.monotonic_ns()}.bench.test.")
    return 50
stream = socket.create_connection((sys.argv[1], int(sys.argv[2]))).makefile("rw")
while name := stream.readline().strip():
    began = time.perf_counter()
    count = globals()[name]()
    print((time.perf_counter() - began) / count * 1e6, file=stream, flush=True)
"""


def serve_names(server: socket.socket) -> None:
    """Answers every query with the node's address."""
    header: bytes = bytes([129, 128, 0, 1, 0, 1, 0, 0, 0, 0])
    record: bytes = bytes([192, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4]) + socket.inet_aton(HOST)
    while True:
        query, sender = server.recvfrom(1500)
        server.sendto(query[:2] + header + query[12 : query.index(0, 12) + 5] + record, sender)


def ask(stream: TextIO, name: str) -> float:
    """Has a copy of PROGRAM time one function."""
    print(name, file=stream, flush=True)
    return float(stream.readline())


def print_rows(task: TextIO, host: TextIO, rounds: int) -> None:
    """Prints the medians as a Markdown table."""
    print("| what | in a task | on the host | ratio |\n|---|---|---|---|")
    for name, what in ROWS.items():
        pairs: list[tuple[float, float]] = [(ask(task, name), ask(host, name)) for _ in range(rounds)]
        inside, outside = map(statistics.median, zip(*pairs))
        print(f"| {what} | {figure(inside)} | {figure(outside)} | {figure(inside / outside)} |")


def main() -> None:
    """Starts a name server, an agent and both copies of the program."""
    parser = argument_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=41)
    options = parser.parse_args()
    enter_namespaces()

    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((NAME_SERVER, 53))
    threading.Thread(target=serve_names, args=[server], daemon=True).start()

    with tempfile.NamedTemporaryFile("w", dir="/run", delete=False) as resolver:
        resolver.write(f"nameserver {NAME_SERVER}\n")
    subprocess.run(["mount", "--bind", resolver.name, "/etc/resolv.conf"], check=True)

    with socket.create_server((HOST, 0)) as listener, running_agent(options.programs / "serai") as agent:
        listener.settimeout(60)
        arguments: list[str] = ["-c", PROGRAM, HOST, str(listener.getsockname()[1])]
        job = busybox_job("running", [])
        group = job["TaskGroups"][0]
        group["Networks"] = [{"Mode": "bridge"}]
        group["Tasks"][0]["Config"] = {"command": "/usr/bin/python3", "args": arguments}
        group["Tasks"][0]["Resources"] = {"CPU": 4000, "MemoryMB": 512}
        agent.register(job)

        with listener.accept()[0].makefile("rw") as task, subprocess.Popen(["/usr/bin/python3", *arguments]) as bare:
            try:
                print_rows(task, listener.accept()[0].makefile("rw"), options.rounds)
            finally:
                bare.kill()


if __name__ == "__main__":
    main()
