"""Plays the steps that happen to machines and tasks."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator

from agents import APIError, wait_until
from cluster import Cluster
from history import History, Milliseconds, Record
from machine import Machine
from observer import Observer
from witness import Witness

# libfaketime may keep the old offset for this long.
CLOCK_CACHE_SECONDS: int = 2
# Later than the end of any round.
NEVER: Milliseconds = 86_400_000

# What begins a fault of a machine, and what ends it.
Outage = tuple[Callable[[Machine], None], Callable[[Machine], None]]
KILL: Outage = (Machine.kill_agent, Machine.start_agent)
PAUSE: Outage = (Machine.pause, Machine.resume)
POWER_CUT: Outage = (Machine.power_off, Machine.power_on)
PARTITION: Outage = (Machine.disconnect, Machine.connect)


class Skipped(Exception):
    """The fault has nothing to hit, or its target is in another fault."""


@contextlib.contextmanager
def _claiming(locks: list[threading.Lock]) -> Iterator[None]:
    with contextlib.ExitStack() as claimed:
        for lock in locks:
            if not lock.acquire(blocking=False):
                raise Skipped
            claimed.callback(lock.release)
        yield


class Faults:
    """A fault is recorded when it is over, if it has an end. One that is skipped is not recorded."""

    def __init__(self, cluster: Cluster, history: History, observer: Observer, witness: Witness) -> None:
        self._cluster: Cluster = cluster
        self._history: History = history
        self._observer: Observer = observer
        self._witness: Witness = witness
        self._server_clocks: threading.Lock = threading.Lock()
        self.actions: dict[str, Callable[[Record], None]] = {
            "killAgent": lambda step: self._interrupt(step, [self._node(step)], KILL),
            "cutPower": lambda step: self._interrupt(step, [self._node(step)], POWER_CUT),
            "cutNetwork": lambda step: self._interrupt(step, [self._node(step)], PARTITION),
            "killLeader": lambda step: self._interrupt_servers(step, [self._leader()], KILL),
            "pauseLeader": lambda step: self._interrupt_servers(step, [self._leader()], PAUSE),
            "killServers": lambda step: self._interrupt_servers(step, cluster.servers, KILL),
            "shutDown": self._shut_down,
            "destroyNode": self._destroy_node,
            "delayReports": self._delay_reports,
            "stepClock": self._step_clock,
            "join": self._join,
            "retire": self._retire,
            "crashTask": self._crash_task,
            "failCheck": self._fail_check,
            "breakRelease": self._break_release,
            "breakNode": self._break_node,
            "acceptValue": self._accept_value,
            "revokeOlderValues": self._revoke_older_values,
        }

    def play(self, step: Record) -> None:
        with contextlib.suppress(Skipped):
            self.actions[step["Action"]](step)

    def _node(self, step: Record) -> Machine:
        node: Machine = self._cluster.nodes[step["Node"]]
        if not node.is_running:
            raise Skipped
        return node

    def _leader(self) -> Machine:
        try:
            return self._cluster.leader()
        except APIError:
            raise Skipped from None

    def _interrupt(self, step: Record, machines: list[Machine], outage: Outage) -> None:
        with _claiming([machine.fault for machine in machines]):
            self._play_outage(step, machines, outage)

    def _play_outage(self, step: Record, machines: list[Machine], outage: Outage) -> None:
        begin, end = outage
        with self._history.playing(step):
            for machine in machines:
                begin(machine)
            self._history.sleep_until(step["Until"])

            for machine in machines:
                end(machine)
            self._cluster.wait_until_back(machines)

    def _interrupt_servers(self, step: Record, servers: list[Machine], outage: Outage) -> None:
        with self._observer.expecting_elections(step):
            self._interrupt(step, servers, outage)

    def _shut_down(self, step: Record) -> None:
        node = self._node(step)
        with _claiming([node.fault]), self._history.playing(step):
            node.shut_down()
            self._cluster.require(f"the shutdown has stopped the tasks of {node.name}", lambda: self._witness.is_idle(step["Node"]))
            self._play_outage(step | {"Action": "cutPower"}, [node], POWER_CUT)

    def _destroy_node(self, step: Record) -> None:
        node = self._node(step)
        with _claiming([node.fault]):
            self._history.record("Step", step | {"Action": "cutPower", "Time": self._history.now(), "Until": NEVER})
            node.power_off()

    def _delay_reports(self, step: Record) -> None:
        """Pauses the node's server. The reports wait in its socket while the node moves on to another server."""
        node = self._node(step)
        callers = {server: server.rpc_callers() for server in self._cluster.servers if server.is_running}
        server = next((server for server in callers if node.address in callers[server]), None)
        if server is None:
            raise Skipped

        with _claiming([node.fault]), contextlib.ExitStack() as side_effects:
            for number, other in enumerate(self._cluster.nodes):
                if other is not node and other.address in callers[server]:
                    side_effects.enter_context(self._history.playing(step | {"Node": number}))

            loses_quorum = len(callers) < len(self._cluster.servers)
            if loses_quorum or server is self._leader():
                side_effects.enter_context(self._history.playing(step | {"Action": "pauseLeader", "Node": None}))
            self._interrupt_servers(step, [server], PAUSE)

    def _step_clock(self, step: Record) -> None:
        machines = self._cluster.machines_of(step)
        lock = self._server_clocks if step.get("Node") is None else self._node(step).fault
        with _claiming([lock]), self._history.playing(step):
            for machine in machines:
                machine.set_clock(step["Amount"] // 1000)
            self._history.sleep_until(step["Until"])

            for machine in machines:
                machine.set_clock(0)
            time.sleep(CLOCK_CACHE_SECONDS)

    def _join(self, step: Record) -> None:
        node = self._cluster.nodes[step["Node"]]
        with node.fault, self._history.playing(step):
            node.power_on()
            self._cluster.wait_until_back([node])

    def _retire(self, step: Record) -> None:
        def is_drained() -> bool:
            entry = self._cluster.registration(self._cluster.nodes[step["Node"]])
            is_complete = (entry["LastDrain"] or {}).get("Status") == "complete"
            return is_complete and entry["SchedulingEligibility"] == "ineligible"

        if wait_until(is_drained, (step["Until"] - self._history.now()) / 1000):
            self._interrupt(step, [self._node(step)], POWER_CUT)

    def _crash_task(self, step: Record) -> None:
        if task := self._witness.target(step):
            with self._history.playing(step), self._witness.changing() as conditions:
                conditions.crashing.append(task)

    def _fail_check(self, step: Record) -> None:
        if task := self._witness.target(step):
            with self._history.playing(step):
                with self._witness.changing() as conditions:
                    conditions.failing_checks.append(task)
                self._history.sleep_until(step["Until"])
                with self._witness.changing() as conditions:
                    conditions.failing_checks.remove(task)

    def _break_release(self, step: Record) -> None:
        with self._history.playing(step):
            with self._witness.changing() as conditions:
                conditions.broken_releases.append(step["Amount"])
            self._history.sleep_until(step["Until"])
            with self._witness.changing() as conditions:
                conditions.broken_releases.remove(step["Amount"])

    def _break_node(self, step: Record) -> None:
        with self._history.playing(step), self._witness.changing() as conditions:
            conditions.broken_nodes.append(step["Node"])

    def _accept_value(self, step: Record) -> None:
        with self._history.playing(step), self._witness.changing() as conditions:
            conditions.highest_value = max(conditions.highest_value, step["Amount"])

    def _revoke_older_values(self, step: Record) -> None:
        with self._history.playing(step), self._witness.changing() as conditions:
            conditions.lowest_value = max(conditions.lowest_value, step["Amount"])
