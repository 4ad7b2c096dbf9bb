"""One round: starts a cluster, plays a scenario on it and has the history checked. tour.py runs this."""

import enum
import json
import shutil
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "Benchmarks"))

from agents import argument_parser, enter_namespaces  # noqa: E402
from api import API  # noqa: E402
from cluster import Cluster  # noqa: E402
from commands import NODE_COMMANDS, TIMEOUT_SECONDS, Commands, parse_jobs  # noqa: E402
from exits import Evidence  # noqa: E402
from faults import Faults  # noqa: E402
from history import History, Record  # noqa: E402
from machine import AgentPanic  # noqa: E402
from observer import Observer  # noqa: E402
from sequel import play_sequel  # noqa: E402
from terminal import Terminal  # noqa: E402
from threads import spawn, supervise  # noqa: E402
from volume import Volume  # noqa: E402
from witness import Witness  # noqa: E402

# A cluster can look settled just after a fault, before a deadline has passed or a periodic launch is missed.
AFTERMATH_SECONDS: int = 20
SETTLING_SECONDS: int = 180
CHECK_INTERVAL_SECONDS: int = 5
# The exit status for a broken promise. Python uses 1 for an exception.
BROKEN_PROMISE: int = 10


class Verdict(enum.IntEnum):
    """The exit status of `serai-sim check`."""

    KEPT = 0
    BROKEN = 1
    UNSETTLED = 3


def play(steps: list[Record], history: History, commands: Commands, faults: Faults) -> None:
    """Returns when every step is over."""

    def play_in_order(player: Callable[[Record], None], sequence: list[Record]) -> None:
        for step in sequence:
            history.sleep_until(step["Time"])
            player(step)

    threads = []
    server_commands: list[Record] = []
    for step in steps:
        if step["Action"] in faults.actions:
            threads.append(spawn(play_in_order, faults.play, [step]))
        elif step["Action"] in NODE_COMMANDS:
            threads.append(spawn(play_in_order, commands.play, [step]))
        else:
            server_commands.append(step)

    # These share a thread, or a revision could overtake the one before it.
    threads.append(spawn(play_in_order, commands.play, server_commands))
    while any(thread.is_alive() for thread in threads):
        supervise(0.2)


def judge(checker: Path, cluster: Cluster, history: History, observer: Observer) -> Verdict:
    """Watches until the cluster has settled, and prints the violations."""
    # The history keeps growing, so the checker gets a copy.
    checked = history.path.parent / "results" / history.path.name
    deadline = time.monotonic() + SETTLING_SECONDS
    supervise(AFTERMATH_SECONDS)
    while True:
        cluster.require("the leader gives a view", observer.take_view)
        history.copy_to(checked)

        check = subprocess.run([checker, "check", checked], capture_output=True, text=True, check=False)
        if check.returncode not in list(Verdict):
            raise RuntimeError(f"the checker failed with status {check.returncode}: {check.stdout}{check.stderr}")
        if check.returncode != Verdict.UNSETTLED or time.monotonic() > deadline:
            print(check.stdout + check.stderr, end="")
            return Verdict(check.returncode)
        supervise(CHECK_INTERVAL_SECONDS)


def judge_exits(terminal: Terminal, history: History, faults: Faults) -> Verdict:
    """Prints the commands whose exit status the witness contradicts."""
    exits = list(terminal.exits)
    checked = history.path.parent / "results" / "history-with-restarts.jsonl"
    history.copy_to(checked)
    evidence = Evidence(checked, set(faults.actions))

    verdict = Verdict.KEPT
    for each in exits:
        if contradiction := evidence.contradiction(each):
            print(f"BROKEN: `{each.command}` of {each.job} exited with {each.status} at {each.ended} ms, but {contradiction}")
            print(each.output)
            verdict = Verdict.BROKEN

    tally = Counter(f"{each.command} with {each.status}" for each in exits)
    print("  exit statuses: " + ", ".join(f"{count} × {kind}" for kind, count in sorted(tally.items())))
    return verdict


def judge_volume(cluster: Cluster, observer: Observer, witness: Witness, given_up: set[str], folder: Path) -> None:
    """Raises if the dynamic volume has lost a write, or if the servers have lost the volume. Then plays the sequel."""
    moves = observer.volume_moves
    volume = Volume(cluster, witness, given_up)
    is_available = volume.move_and_restore(folder / "task")
    ending = "was found after a last move and a restore" if is_available else "was unavailable at the end"
    print(f"  the volume changed its node {moves} times in the scenario, {ending}, and has all {volume.check_writes()} writes")
    if is_available:
        play_sequel(cluster, volume, folder / "results")


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("folder", type=Path, help="the round's folder, with results/scenario.json")
    options = parser.parse_args()
    enter_namespaces()

    results = options.folder / "results"
    generated = json.loads((results / "scenario.json").read_text())
    scenario = generated["Scenario"]
    cluster = Cluster(scenario["Cluster"], options.nomad or options.programs / "serai", bool(options.nomad), options.folder)
    cluster.start(scenario["Steps"])
    jobs = parse_jobs(cluster, generated["Jobspecs"])

    history = History(options.folder / "history.jsonl", cluster.shape)
    witness = Witness(history, [node.witness_socket for node in cluster.nodes])
    observer = Observer(cluster, history)
    try:
        terminal = Terminal(options.programs / "serai", options.folder, history)
        faults = Faults(cluster, history, observer, witness)
        commands = Commands(cluster, history, observer, witness, jobs, terminal)
        play(scenario["Steps"], history, commands, faults)
        commands.restores.finish()
        verdict = judge(options.programs / "serai-sim", cluster, history, observer)

        if verdict == Verdict.KEPT and not cluster.is_nomad:
            cluster.require("the services are restarted", lambda: terminal.restart_services(API(cluster.leader().address, TIMEOUT_SECONDS)))
            verdict = judge_exits(terminal, history, faults)
            judge_volume(cluster, observer, witness, commands.restores.given_up(), options.folder)
    except Exception as error:
        history.copy_to(results / history.path.name)

        # Some scenarios make Nomad panic. That is a finding about the peer, like its broken promises.
        if not isinstance(error, AgentPanic):
            raise
        print(f"  {error}")
        return BROKEN_PROMISE
    finally:
        for node in cluster.nodes:
            for log in node.disk.glob("client/supervisor.log"):
                shutil.copyfile(log, results / f"{node.name}-supervisor.log")

    print(
        f"  {verdict.name.lower()} after {history.now() // 1000} s: {history.counts['Step']} steps, "
        f"of which {observer.stalls} unplanned stalls; {history.counts['Task']} task events; {history.counts['View']} views"
    )
    return 0 if verdict == Verdict.KEPT else BROKEN_PROMISE


if __name__ == "__main__":
    sys.exit(main())
