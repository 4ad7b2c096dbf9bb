#!/usr/bin/env python3
"""Runs a Swift Testing bundle in several processes; `make test` and `make check` call this.

Tests that start agents and tasks often wait, so each of their suites gets a process, and a few run at a time. Every other
test target gets one too. As root each process has a network namespace of its own: ports cannot collide, and no traffic can
leave the host. The report names the slowest suites and tests, and what was skipped; with CI set, only what
expected-skips.txt lists may be, and without SERAI_ORACLES what needs that. The log ends with the times of all suites and tests.
"""

import argparse
import json
import os
import re
import select
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

# The default route leads nowhere; agents take their address from its interface.
NETWORK: str = """
ip -batch - <<END || exit 1
link set lo up
link add eth0 type veth peer name eth0p
address add 10.99.0.1/24 dev eth0
link set eth0p up
link set eth0 up
route add default dev eth0
END
exec "$@"
"""
# Linux shares the CPU between sessions first, and agents have their own, so niceness counts only as that of a session.
LOW_PRIORITY: list[str] = ["setsid", "nice", "-n19", "sh", "-c", '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec "$@"', "sh"]
EXPECTED_SKIPS: Path = Path(__file__).with_name("expected-skips.txt")
# No suite takes nearly as long; one that hangs must not hold up the report of the others. One at low priority gets more.
TIME_LIMIT: int = 1200


@dataclass(frozen=True)
class Batch:
    """Suites and single tests that run in one process, or another command that runs tests."""

    name: str
    suites: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    is_background: bool = False
    # Some of the kernel's limits are visible only in the host's network namespace.
    uses_host_network: bool = False


@dataclass
class Cost:
    """Seconds on the clock, and seconds of CPU including the children that were waited for."""

    wall: float = 0
    cpu: float = 0


@dataclass
class Events:
    """What a process has reported of its tests so far."""

    costs: dict[str, Cost] = field(default_factory=dict)
    skipped: dict[str, str] = field(default_factory=dict)
    started: dict[str, float] = field(default_factory=dict)
    unread: bytes = b""
    cpu: float = 0

    def read(self, data: bytes, cpu: float) -> None:
        """Takes more of Swift Testing's event stream. Tests that ended in it share the CPU time used since the last end."""
        *lines, self.unread = (self.unread + data).split(b"\n")
        ended: dict[str, float] = {}
        for event in (json.loads(line)["payload"] for line in lines):
            name: str = re.sub(r"/[^/]*\.swift:\d+:\d+$", "", event.get("testID", ""))
            if event["kind"] == "testSkipped":
                self.skipped[name] = event["messages"][0]["text"].partition("skipped: ")[2].strip('"')
            elif event["kind"] == "testStarted" and name.endswith(")"):
                self.started[name] = event["instant"]["absolute"]
            elif event["kind"] == "testEnded" and name in self.started:
                ended[name] = event["instant"]["absolute"] - self.started.pop(name)
        for name, wall in ended.items():
            self.costs[name] = Cost(wall, (cpu - self.cpu) * wall / (sum(ended.values()) or 1))
        if ended:
            self.cpu = cpu


def cpu_seconds(pid: int) -> float:
    """What a process and its reaped children have used. It may have ended, but must not have been reaped."""
    fields: list[str] = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def spare_share(seconds: float) -> float:
    """Waits, and returns the share of the CPUs' time that was idle or at low priority meanwhile."""

    def ticks() -> list[int]:
        return [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]

    before: list[int] = ticks()
    time.sleep(seconds)
    _user, nice, _system, idle, *_ = used = [now - then for now, then in zip(ticks(), before)]
    return (nice + idle) / (sum(used) or 1)


def cost_table(title: str, costs: dict[str, Cost], order: str, count: int | None = None) -> str:
    """The `count` highest costs, by the field that `order` names."""
    highest: list[str] = sorted(costs, key=lambda name: -getattr(costs[name], order))[:count]
    rows: list[str] = [f"{costs[name].wall:6.1f} {costs[name].cpu:6.1f}  {name}" for name in highest]
    return "\n".join(["", f"  wall    CPU  {title}", *rows])


class Runner:
    """Starts batches and collects their output."""

    def __init__(self, bundle: str, log: Path, follows: bool) -> None:
        self.command: list[str] = [bundle, "--testing-library", "swift-testing"]
        self.log: Path = log
        self.follows: bool = follows
        self.lock: threading.Lock = threading.Lock()
        self.is_stopping: bool = False
        self.failures: list[str] = []
        self.count: int = 0
        self.batches: dict[str, Cost] = {}
        self.tests: dict[str, Cost] = {}
        self.skipped: dict[str, str] = {}
        log.write_text("")

    def list_tests(self) -> list[str]:
        """Returns `Target.Suite/test()` for every test, or `Target.test()` if it is in no suite."""
        return subprocess.run([*self.command, "--list-tests"], check=True, capture_output=True, text=True).stdout.split()

    def command_for(self, batch: Batch, events: str) -> list[str]:
        if batch.command:
            return batch.command
        command: list[str] = [*(LOW_PRIORITY if batch.is_background else []), *self.command, "--no-parallel"]
        command += ["--event-stream-output-path", events, "--event-stream-version", "0"]
        command += ["--filter", "^(" + "|".join(re.escape(suite) for suite in batch.suites) + ")(/|$)"]
        if batch.uses_host_network or os.geteuid() != 0:
            return command
        return ["unshare", "--net", "sh", "-c", NETWORK, "sh", *command]

    def run(self, batch: Batch) -> None:
        started: float = time.monotonic()
        # A file, not a pipe: a process that a failed test has left behind would keep a pipe open.
        with tempfile.TemporaryFile() as file, tempfile.NamedTemporaryFile() as stream:
            with self.lock:
                if self.is_stopping:
                    return
                process: subprocess.Popen[bytes] = subprocess.Popen(
                    self.command_for(batch, stream.name), stdin=subprocess.DEVNULL, stdout=file, stderr=file
                )
            events: Events = Events()
            shown: int = 0
            has_ended: bool = False
            handle: int = os.pidfd_open(process.pid)
            while not has_ended:
                has_ended = bool(select.select([handle], [], [], 0.5)[0])
                if self.is_stopping or time.monotonic() - started > TIME_LIMIT * (3 if batch.is_background else 1):
                    os.kill(process.pid, signal.SIGTERM if self.is_stopping else signal.SIGKILL)
                cpu: float = cpu_seconds(process.pid)
                events.read(stream.read(), cpu)
                if self.follows:
                    # The process writes at the file's position, which must not move.
                    unseen: int = os.fstat(file.fileno()).st_size - shown
                    shown += os.write(sys.stdout.fileno(), os.pread(file.fileno(), unseen, shown))
            os.close(handle)
            process.wait()
            file.seek(0)
            output: str = file.read().decode(errors="replace")
        with self.lock:
            self.batches[batch.name] = Cost(time.monotonic() - started, cpu)
            self.tests |= events.costs
            self.skipped |= events.skipped
            self.report(batch, process.returncode, output)

    def report(self, batch: Batch, status: int, output: str) -> None:
        cost: Cost = self.batches[batch.name]
        with self.log.open("a") as log:
            log.write(f"== {batch.name}: {cost.wall:.1f} s, {cost.cpu:.1f} s of CPU, status {status}\n{output}")
        summary: re.Match[str] | None = re.search(r"^(?:. Test run with|Ran) (\d+) test", output, re.MULTILINE)
        self.count += int(summary[1]) if summary else 0
        if status == 0 and summary:
            print(f"{cost.wall:6.1f} {cost.cpu:6.1f}  ✔ {batch.name}: {summary[1]} tests", flush=True)
            return
        if not self.follows:
            print(output, flush=True)
        self.failures.append(f"{batch.name}: status {status} after {cost.wall:.0f} s")
        # An issue's comment follows it, up to the next event.
        issues: list[str] = re.findall(r"✘[^✘✔◇]{,2000}", output)
        self.failures += [issue.rstrip() for issue in issues] or output.splitlines()[-10:]

    def run_all(self, batches: list[Batch], processes: int) -> None:
        """Runs `processes` batches at a time, and up to half as many more while the CPUs have time to spare."""
        most: int = processes + processes // 2
        with ThreadPoolExecutor(most) as pool:
            futures: list[Future[None]] = []
            for batch in batches:
                samples: list[float] = []
                while most > processes and (busy := sum(not future.done() for future in futures)) >= processes:
                    if busy < most and len(samples) >= 10 and sum(samples[-10:]) / 10 > 0.35:
                        break
                    samples.append(spare_share(0.1))
                futures.append(pool.submit(self.run, batch))
        for future in futures:
            future.result()

    def report_costs(self) -> None:
        print(cost_table("the slowest suites", self.batches, "wall", 15))
        print(cost_table("the slowest tests", self.tests, "wall", 15))
        print(cost_table("the tests that use most CPU", self.tests, "cpu", 15))

        suites: dict[str, Cost] = {}
        for name, cost in self.tests.items():
            suite: Cost = suites.setdefault(suite_of(name), Cost())
            suite.wall += cost.wall
            suite.cpu += cost.cpu

        with self.log.open("a") as log:
            for title, costs in {"every process": self.batches, "every suite": suites, "every test": self.tests}.items():
                print(cost_table(title, costs, "cpu"), file=log)

    def report_skips(self) -> None:
        expected: set[str] = set(listed_names(EXPECTED_SKIPS))
        if self.skipped:
            print("\nskipped:")
        for name, reason in sorted(self.skipped.items()):
            # The tests of a skipped suite are reported as skipped too.
            if not any(name.startswith(other + "/") for other in self.skipped):
                print(f"  {name}: {reason}")
                lacks_oracles: bool = "SERAI_ORACLES" in reason and "SERAI_ORACLES" not in os.environ
                if os.environ.get("CI") and name not in expected and not lacks_oracles:
                    self.failures.append(f"{name} was skipped ({reason}), and {EXPECTED_SKIPS.name} does not list it")

    def stop(self, _signal: int, _frame: object) -> None:
        self.is_stopping = True


def listed_names(file: Path) -> list[str]:
    return [line for line in file.read_text().splitlines() if line and not line.startswith("#")]


def suite_of(test: str) -> str:
    return test.split("/")[0]


def target_of(name: str) -> str:
    return name.split(".")[0]


def main() -> int:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bundle")
    parser.add_argument("--log", type=Path, required=True, help="file for the whole output")
    parser.add_argument("--processes", type=int, required=True, help="how many processes run at a time on busy CPUs")
    parser.add_argument("--split", nargs="*", default=[], help="test targets in which each suite gets a process")
    parser.add_argument("--computing", nargs="*", default=[], help="suites that ignore the clock; run at low priority")
    parser.add_argument("--alone", nargs="*", default=[], help="suites that measure or exhaust the host")
    parser.add_argument("--first", nargs="*", default=[], help="long suites or targets, which should not start last")
    parser.add_argument("--only", default="", help="run only the suites in whose name this pattern is found")
    parser.add_argument("--skip", help="leave out the suites in whose name this pattern is found")
    parser.add_argument("--also", type=Path, help="a file that lists single tests, which must exist and run whatever the patterns say")
    parser.add_argument("--follow", action="store_true", help="show the tests' output as it comes; for one process at a time")
    parser.add_argument("--browser", type=shlex.split, help="the command of the browser tests")
    options: argparse.Namespace = parser.parse_args()

    started: float = time.monotonic()
    runner: Runner = Runner(options.bundle, options.log, options.follow)
    signal.signal(signal.SIGINT, runner.stop)
    signal.signal(signal.SIGTERM, runner.stop)
    all_tests: list[str] = runner.list_tests()
    all_suites: list[str] = sorted(set(map(suite_of, all_tests)))
    suites = [suite for suite in all_suites if re.search(options.only, suite) and not (options.skip and re.search(options.skip, suite))]

    listed_tests: list[str] = listed_names(options.also) if options.also else []
    if missing := [test for test in listed_tests if test not in all_tests]:
        print(f"no such test: {', '.join(missing)}; correct {options.also}", file=sys.stderr)
        return 2
    selected: list[str] = suites + [test for test in listed_tests if suite_of(test) not in suites]
    if not selected:
        print(f"no suite matches {options.only}", file=sys.stderr)
        return 2
    batches: dict[str, Batch] = {}
    if options.browser and os.geteuid() == 0:
        batches["browser tests"] = Batch("browser tests", command=options.browser)
    elif options.browser:
        runner.skipped["browser tests"] = "need root"
    for selection in selected:
        if selection not in options.computing + options.alone:
            suite: str = suite_of(selection)
            name: str = suite if target_of(suite) in options.split or suite in options.first else target_of(suite)
            batches.setdefault(name, Batch(name)).suites.append(selection)

    # The bundle may have been built with only some of the targets.
    known: set[str] = {*all_suites, *map(target_of, all_suites)}
    named: list[str] = options.computing + options.alone + options.first
    if unknown := [name for name in named if target_of(name) in known and name not in known]:
        print(f"no such suite: {', '.join(unknown)}; correct the lists in Tests/tests.mk", file=sys.stderr)
        # The other lists only save time.
        if set(unknown) & set(options.alone):
            return 2
    computing: list[Batch] = [Batch(suite, [suite], is_background=True) for suite in options.computing if suite in suites]
    order: list[str] = [name for name in dict.fromkeys(["browser tests", *options.first, *batches]) if name in batches]

    print("  wall    CPU  in seconds; CPU time includes agents and commands, but not supervisors and tasks", flush=True)
    with ThreadPoolExecutor(2) as background:
        computed = background.map(runner.run, computing)
        for suite in (suite for suite in options.alone if suite in suites):
            runner.run(Batch(suite, [suite], uses_host_network=True))
        print(f"the exclusive suites have ended after {time.monotonic() - started:.0f} s", flush=True)
        runner.run_all([batches[name] for name in order], options.processes)
        print(f"all but the computing suites have ended after {time.monotonic() - started:.0f} s", flush=True)
        list(computed)

    runner.report_costs()
    runner.report_skips()
    if runner.failures or runner.is_stopping:
        print(f"what failed (the whole output is in {options.log}):", *runner.failures, sep="\n")
        return 1
    suite_count: int = len(set(map(suite_of, selected)))
    print(f"✔ Test run with {runner.count} tests in {suite_count} suites passed after {time.monotonic() - started:.0f} seconds.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
