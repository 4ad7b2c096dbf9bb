"""Runs the commands that wait for tasks as an operator would, and keeps their exit statuses for exits.py."""

import json
import re
import subprocess
import threading
from pathlib import Path

from agents import PORT, APIError
from api import API, Refusal
from exits import Claim, Exit, Goal
from history import GROUPS, History, Milliseconds, Record
from threads import spawn
from witness import Task

# A command prints one of these once the servers have taken its change.
ACCEPTED: re.Pattern[str] = re.compile(r"Monitoring evaluation|registration successful|Registered job|No changes|drain strategy set|Dispatched Job ID *= (?P<launch>\S+)")
REFUSED: re.Pattern[str] = re.compile(r"response code: 4\d\d")
# A restart ends by its job's healthy_deadline, long before this.
RESTART_SECONDS: int = 120


class Terminal:
    """A command goes on in the background after its change is accepted, because the next step does not wait for a deployment."""

    def __init__(self, program: Path, folder: Path, history: History) -> None:
        self.exits: list[Exit] = []
        self._program: Path = program
        self._folder: Path = folder
        self._history: History = history

    def submit(self, api: API, shape: Record, job: Record, began: Milliseconds) -> None:
        """Every other revision goes through `apply`. That would not evaluate a revision that is submitted again."""
        site = self._folder / f"revision-{shape['Revision']}"
        applies = shape["Revision"] % 2 == 1 and not site.exists()
        site.mkdir(exist_ok=True)
        (site / "job.json").write_text(json.dumps({"Job": job}))

        is_batch = shape["Kind"] in ("batch", "sysbatch")
        returns_early = shape["Launch"] != "once" or (not applies and (is_batch or shape["Prerequisite"] or shape["MaxParallel"] == 0))
        goals = [Goal(number, group["Count"], group["Release"]) for number, group in enumerate(shape["Groups"])]
        if returns_early or not _runs_every_group(shape):
            goals = []

        claim = Claim.WORKING if is_batch else Claim.SERVING
        if applies:
            self._start(api, ["-name", "tour", str(site)], Exit("apply", job["ID"], goals, began, claim))
        else:
            self._start(api, ["-json", str(site / "job.json")], Exit("job run", job["ID"], goals, began, claim))

    def scale(self, api: API, job: Record, group: int, count: int, began: Milliseconds) -> None:
        counts = {GROUPS.index(each["Name"]): each["Count"] for each in job["TaskGroups"]} | {group: count}
        deploys = all((each.get("Update") or {}).get("MaxParallel") for each in job["TaskGroups"])
        waits = job["Type"] == "service" and deploys and not job.get("Dependency")

        goals = [Goal(number, wanted) for number, wanted in counts.items()] if waits else []
        self._start(api, [job["ID"], GROUPS[group], str(count)], Exit("job scale", job["ID"], goals, began))

    def promote(self, api: API, deployment: Record, began: Milliseconds) -> None:
        # The nodes of a system job may become fewer, so only one instance of each group is certain.
        goals = [Goal(GROUPS.index(name), min(group["DesiredTotal"], 1)) for name, group in deployment["TaskGroups"].items()]
        self._start(api, [deployment["ID"]], Exit("deployment promote", deployment["JobID"], goals, began))

    def dispatch(self, api: API, job: Record, began: Milliseconds) -> None:
        # A gang is complete when its leader is.
        groups = [each for each in job["TaskGroups"] if each.get("Leader")] or job["TaskGroups"]
        goals = [Goal(GROUPS.index(each["Name"]), each["Count"]) for each in groups]
        self._start(api, ["-wait", job["ID"]], Exit("job dispatch", job["ID"], goals, began, Claim.FINISHED))

    def stop(self, api: API, job: str, purges: bool, began: Milliseconds) -> None:
        self._start(api, ["-purge", job] if purges else [job], Exit("job stop", job, [], began, Claim.STOPPING, {"Job": job}))

    def stop_allocation(self, api: API, task: Task, began: Milliseconds) -> None:
        self._start(api, [task.allocation], Exit("alloc stop", task.job, [], began, Claim.STOPPING, {"Allocation": task.allocation}))

    def drain(self, api: API, node_id: str, step: Record) -> None:
        deadline = step["Amount"]
        flag = f"-deadline={deadline}ms" if deadline > 0 else "-force" if deadline < 0 else "-no-deadline"
        self._start(api, ["-enable", "-yes", flag, node_id], Exit("node drain", node_id, [], step["Time"], Claim.GONE, {"Node": step["Node"]}))

    def restart_services(self, api: API) -> bool:
        """Restarts all services at once, and returns whether the commands have ended. The promises do not hold during that."""
        threads = []
        for job in api.get("jobs"):
            if job["Type"] != "service" or job["Stop"]:
                continue

            allocations = api.get(f"job/{job['ID']}/allocations")
            running = [each["TaskGroup"] for each in allocations if (each["DesiredStatus"], each["ClientStatus"]) == ("run", "running")]
            if not running:
                continue

            goals = [Goal(GROUPS.index(name), running.count(name)) for name in set(running)]
            # The set of running allocations changes while a job is in trouble, so only one of each group is certain.
            if api.get(f"job/{job['ID']}/health")["Status"] != "healthy":
                goals = [Goal(goal.group, 1) for goal in goals] if len(goals) == 1 else []

            began = self._history.now()
            process = self._launch(api, "job restart", ["-yes", "-force", "-batch-size", "100%", job["ID"]])
            threads.append(self._follow(process, Exit("job restart", job["ID"], goals, began)))

        for thread in threads:
            thread.join(RESTART_SECONDS)
        return not any(thread.is_alive() for thread in threads)

    def _start(self, api: API, arguments: list[str], record: Exit) -> None:
        """Returns when the change is accepted, and raises like a request of `API` if it is not."""
        process = self._launch(api, record.command, arguments)
        for line in process.stdout:
            record.output += line
            if accepted := ACCEPTED.search(line):
                record.job = accepted["launch"] or record.job
                self._follow(process, record)
                return

        if process.wait() != 0:
            # A rollback between the plan of `apply` and its registration is no fault of the job's file.
            is_refused = REFUSED.search(record.output) and "modify index" not in record.output
            raise (Refusal if is_refused else APIError)(f"{record.command}: {record.output.strip()[-500:]}")

    def _launch(self, api: API, command: str, arguments: list[str]) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [self._program, *command.split(), *arguments],
            env={"NOMAD_ADDR": f"http://{api.address}:{PORT}", "NOMAD_TOKEN": api.token, "NOMAD_CLI_SHOW_HINTS": "false"},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )

    def _follow(self, process: subprocess.Popen[str], record: Exit) -> threading.Thread:
        def finish() -> None:
            record.output += process.stdout.read()
            record.status = process.wait()
            record.ended = self._history.now()
            self.exits.append(record)

        return spawn(finish)


def _runs_every_group(shape: Record) -> bool:
    """Of a system job's groups, all but one may have no feasible node. A gang's leader may end before the others start."""
    return len(shape["Groups"]) == 1 or (shape["Kind"] in ("service", "batch") and not shape["HasLeader"])
