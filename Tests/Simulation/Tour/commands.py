"""Plays the steps that an operator sends to the API, or types as a command."""

import contextlib
from collections.abc import Callable

from agents import wait_until
from api import API, FAILURES, Refusal
from cluster import Cluster, set_value
from history import GROUPS, History, Milliseconds, Record
from observer import Observer
from restores import Restores
from terminal import Terminal
from witness import Witness

# Longer than any fault, so that a paused server cannot carry out a command after its recorded end.
TIMEOUT_SECONDS: int = 60
# A command waits for an election, but not for the end of an outage.
LEADER_WAIT: Milliseconds = 3_000
# A node answers these, which may take long or never happen.
NODE_COMMANDS: set[str] = {"restartAllocation", "collectOnNode", "backUpVolume", "restoreVolume"}
# Jobs with lifecycle hooks have this line. Nomad has the hooks, but prepares no updates.
STRICT_PREPARATION: str = 'prepare = "strict"\n'

Request = Callable[[], object]


def parse_jobs(cluster: Cluster, jobspecs: dict[str, str]) -> dict[int, Record]:
    """The jobs by revision. Raises if one is invalid."""
    jobs: dict[int, Record] = {}

    def parse_all() -> bool:
        api = API(cluster.leader().address, TIMEOUT_SECONDS)
        for revision, text in jobspecs.items():
            if cluster.is_nomad:
                text = text.replace(STRICT_PREPARATION, "")

            try:
                job = api.put("jobs/parse", {"JobHCL": text})
                problem = api.put("validate/job", {"Job": job})["Error"]
            except Refusal as refusal:
                problem = refusal
            if problem:
                raise ValueError(f"revision {revision} is invalid: {problem}\n{text}")
            jobs[int(revision)] = job
        return True

    cluster.require("the jobs are parsed", parse_all)
    return jobs


class Commands:
    """Records every submit, and each other command that may have been carried out."""

    def __init__(
        self, cluster: Cluster, history: History, observer: Observer, witness: Witness, jobs: dict[int, Record], terminal: Terminal
    ) -> None:
        self._terminal: Terminal = terminal
        self._cluster: Cluster = cluster
        self._history: History = history
        self._observer: Observer = observer
        self._witness: Witness = witness
        self._jobs: dict[int, Record] = jobs
        self._snapshot: bytes | None = None
        self.restores: Restores = Restores(cluster, history, witness)

    def play(self, step: Record) -> None:
        wait = step["Time"] + LEADER_WAIT - self._history.now()
        wait_until(lambda: bool(self._cluster.leader()), wait / 1000)

        request = None
        with contextlib.suppress(*FAILURES):
            request = self._prepare(API(self._cluster.leader().address, TIMEOUT_SECONDS), step)
        self._observer.take_view()

        step["Time"] = self._history.now()
        may_have_acted = request is not None and self._send(request, step)
        if may_have_acted or step["Action"] == "submit":
            self._history.record("Step", step | {"Until": self._history.now()})

    def _send(self, request: Request, step: Record) -> bool:
        try:
            request()
        except FAILURES as error:
            if isinstance(error, Refusal) and step["Action"] == "submit":
                raise
            print(f"  at {self._history.now()} ms, {step['Action']}: {error}")
            return not isinstance(error, Refusal | ConnectionRefusedError)
        return True

    def _prepare(self, api: API, step: Record) -> Request | None:
        """Looks up what the command needs, and changes nothing. Returns None if it has nothing to act on."""
        job = f"job/{step['Job']}"
        match step["Action"]:
            case "submit":
                body = {"Job": self._jobs[step["Shape"]["Revision"]]}
                if self._cluster.is_nomad:
                    return lambda: api.put("jobs", body)
                return lambda: self._terminal.submit(api, step["Shape"], body["Job"], step["Time"])
            case "scale" if not self._cluster.is_nomad:
                current = api.get(job)
                return lambda: self._terminal.scale(api, current, step["Group"], step["Amount"], step["Time"])
            case "scale":
                return lambda: api.put(f"{job}/scale", {"Count": step["Amount"], "Target": {"Group": GROUPS[step["Group"]]}})
            case "stop" | "purge" if not self._cluster.is_nomad:
                return lambda: self._terminal.stop(api, step["Job"], step["Action"] == "purge", step["Time"])
            case "stop":
                return lambda: api.send("DELETE", job)
            case "purge":
                return lambda: api.send("DELETE", f"{job}?purge=true")
            case "dispatch" if not self._cluster.is_nomad:
                parent = api.get(job)
                return lambda: self._terminal.dispatch(api, parent, step["Time"])
            case "dispatch":
                return lambda: api.put(f"{job}/dispatch")
            case "sweep":
                return lambda: self._sweep(api, job, step["Amount"])
            case "promote" | "failDeployment":
                return self._prepare_for_deployment(api, step)
            case "stopAllocation" | "moveAllocation" | "restartAllocation":
                return self._prepare_for_allocation(api, step)
            case "drain" | "makeEligible" | "makeIneligible" | "collectOnNode" | "moveVolume":
                return self._prepare_for_node(api, step)
            case "backUpVolume":
                return lambda: self.restores.back_up(api)
            case "restoreVolume":
                return lambda: self.restores.restore(api, step)
            case "setValue":
                return lambda: set_value(api, step["Amount"])
            case "rebalance":
                return lambda: api.put("operator/rebalance", {})
            case "collectOnServers":
                return lambda: api.put("system/gc")
            case "saveSnapshot":
                return lambda: self._save_snapshot(api)
            case "restoreSnapshot":
                return (lambda: api.send("PUT", "operator/snapshot", self._snapshot)) if self._snapshot else None
        raise ValueError(f"the tour cannot play the action {step['Action']}")

    def _prepare_for_deployment(self, api: API, step: Record) -> Request | None:
        deployment = api.get(f"job/{step['Job']}/deployment")
        if not deployment or deployment["Status"] in ("successful", "failed", "cancelled"):
            return None

        body = {"DeploymentID": deployment["ID"]}
        if step["Action"] == "promote" and not self._cluster.is_nomad:
            return lambda: self._terminal.promote(api, deployment, step["Time"])
        if step["Action"] == "promote":
            return lambda: api.put(f"deployment/promote/{deployment['ID']}", body | {"All": True})
        return lambda: api.put(f"deployment/fail/{deployment['ID']}", body)

    def _prepare_for_allocation(self, api: API, step: Record) -> Request | None:
        task = self._witness.target(step)
        if task is None:
            return None
        if step["Action"] == "stopAllocation" and not self._cluster.is_nomad:
            return lambda: self._terminal.stop_allocation(api, task, step["Time"])
        if step["Action"] == "stopAllocation":
            return lambda: api.put(f"allocation/{task.allocation}/stop")
        if step["Action"] == "moveAllocation":
            return lambda: api.put(f"allocation/{task.allocation}/stop?prepare=true")
        return lambda: api.put(f"client/allocation/{task.allocation}/restart")

    def _prepare_for_node(self, api: API, step: Record) -> Request:
        node = self._cluster.registration(self._cluster.nodes[step["Node"]])["ID"]
        match step["Action"]:
            case "drain" if not self._cluster.is_nomad:
                return lambda: self._terminal.drain(api, node, step)
            case "drain":
                # The API takes nanoseconds, and any negative number for -force.
                return lambda: api.put(f"node/{node}/drain", {"DrainSpec": {"Deadline": step["Amount"] * 1_000_000}})
            case "makeEligible":
                return lambda: api.put(f"node/{node}/drain", {"DrainSpec": None, "MarkEligible": True})
            case "makeIneligible":
                return lambda: api.put(f"node/{node}/eligibility", {"Eligibility": "ineligible"})
            case "moveVolume":
                # If the volume is there already, the scheduler chooses another node.
                volume = f"volume/host/{self._cluster.volume}"
                query = "" if api.get(volume)["NodeID"] == node else f"?node_id={node}"
                return lambda: api.put(f"{volume}/move{query}")
            case _:
                return lambda: api.put(f"client/gc?node_id={node}")

    def _sweep(self, api: API, job: str, rows: int) -> None:
        for row in range(rows):
            api.put(f"{job}/dispatch?idempotency_token=serai-sweep-{row}-1", {"IdPrefixTemplate": f"sweep-{row}-1"})

    def _save_snapshot(self, api: API) -> None:
        self._snapshot = api.send("GET", "operator/snapshot")
