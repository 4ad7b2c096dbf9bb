#!/usr/bin/env python3
"""Compares what containers can observe and do on Serai and on Nomad with dockerd. Needs root.

docker/options.py combines task, network, volume and node options into jobs that run docker/probe.c. Serai's answers must be those
of docker/answers.txt, or of a real Nomad with --nomad, except where docker/differences.txt says otherwise.
"""

import argparse
import ctypes
import json
import platform
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path[:0] = [str(Path(__file__).resolve().with_name("docker")), str(Path(__file__).resolve().parents[2] / "Benchmarks")]

import answers  # noqa: E402
import image  # noqa: E402
import node  # noqa: E402
import options  # noqa: E402
from agents import argument_parser, enter_namespaces  # noqa: E402

RT_SIGACTION: dict[str, int] = {"x86_64": 13, "aarch64": 134}
GLIBC_SIGNALS: tuple[int, ...] = (32, 33)


def restore_glibc_signals() -> None:
    """make starts its commands with these ignored, which Docker would pass on to its containers. glibc refuses to change them."""
    default_action = (ctypes.c_ulong * 4)()
    for number in GLIBC_SIGNALS:
        ctypes.CDLL(None).syscall(RT_SIGACTION[platform.machine()], number, default_action, None, ctypes.c_size_t(8))


def run_node(request: Path) -> None:
    """The process of one node: it has namespaces of its own, and leaves its answers beside the request."""
    restore_glibc_signals()
    enter_namespaces()
    program, peers, name, cases = json.loads(request.read_text())
    views = node.run(Path(program), Path(peers) if peers else None, request.parent, name, {number: case for number, case in cases})
    request.with_suffix(".answers").write_text(json.dumps(list(views.items())))


def run(program: Path, peers: Path | None, images: Path, cases: dict[int, options.Case]) -> answers.Views:
    """The answers of all nodes. Serai's run side by side; Nomad's would share their cgroups."""

    def on(name: str) -> answers.Views:
        own = [(number, case) for number, case in cases.items() if f"node={name}" in case]
        if not own:
            return {}
        request = images / f"{name}.request"
        request.write_text(json.dumps([str(program), str(peers or ""), name, own]))
        subprocess.run([sys.executable, __file__, "--node", request], check=True)
        return dict(json.loads(request.with_suffix(".answers").read_text()))

    with ThreadPoolExecutor(1 if peers else len(options.NODES)) as pool:
        return {number: view for views in pool.map(on, options.NODES) for number, view in views.items()}


def parse_arguments() -> argparse.Namespace:
    parser = argument_parser(__doc__)
    parser.add_argument("--peers", type=lambda path: Path(path).resolve(), help="unpacked docker packages, for --nomad")
    parser.add_argument("--record", action="store_true", help="write Nomad's answers to docker/answers.txt, and leave Serai out")
    parser.add_argument("--only", type=int, nargs="+", metavar="CASE", help="run the cases with these numbers")
    parser.add_argument("--save", type=Path, metavar="FILE", help="write Serai's answers, in the form of docker/answers.txt")
    arguments = parser.parse_args()
    if bool(arguments.nomad) != bool(arguments.peers):
        parser.error("--nomad and --peers go together")
    if arguments.record and (arguments.only or not arguments.nomad):
        parser.error("--record needs --nomad, and takes all cases")
    return arguments


def main() -> None:
    """Prints what is wrong, and fails if anything is."""
    if sys.argv[1:2] == ["--node"]:
        return run_node(Path(sys.argv[2]))
    arguments = parse_arguments()
    cases = options.cases()
    chosen = {number: case for number, case in enumerate(cases) if not arguments.only or number in arguments.only}
    # /tmp may be a tmpfs, and the nodes need a disk.
    with tempfile.TemporaryDirectory(prefix="docker-view.", dir="/var/tmp") as name:
        images = Path(name)
        image.build(images)
        if arguments.nomad:
            recorded, docker = cases, run(arguments.nomad, arguments.peers, images, chosen)
        else:
            recorded, docker = answers.read(answers.RECORDED)
        if arguments.record:
            return answers.write(answers.RECORDED, cases, docker)
        if recorded != cases:
            sys.exit("the options have changed since Docker's answers were recorded: run `make record-docker`")
        serai = run(arguments.programs / "serai", None, images, chosen)
    if arguments.save:
        answers.write(arguments.save, cases, serai)
    problems = answers.compare(cases, docker, serai, image.system_calls(), is_complete=not arguments.only)
    print(*problems, f"{len(serai)} jobs with {sum(map(len, serai.values()))} answers: {len(problems)} problems", sep="\n")
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
