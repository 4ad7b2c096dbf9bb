#!/usr/bin/env python3
"""Gives Serai and Nomad the same work, and compares their metrics and their event streams. Needs root.

Each series of Nomad's scrape must be in Serai's with the same type and at least the same labels, and what both push must
have the same names. The streams must have the same kinds of events, with at least Nomad's fields. The exit status is 1 for
a difference that the tables below do not explain.
"""

import contextlib
import http.client
import json
import re
import socket
import sys
import threading
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks"))
import workload  # noqa: E402
from agents import PORT, Agent, argument_parser, enter_namespaces, running_agent  # noqa: E402

STATSD_PORT: int = 8125
DATADOG_PORT: int = 8126
CONFIGURATION: str = f"""
    telemetry {{
      prometheus_metrics                = true
      publish_allocation_metrics        = true
      publish_node_metrics              = true
      include_alloc_metadata_in_metrics = true
      statsd_address                    = "127.0.0.1:{STATSD_PORT}"
      datadog_address                   = "127.0.0.1:{DATADOG_PORT}"
      datadog_tags                      = ["env:test"]
    }}
"""

# Series of Nomad that have no meaning in Serai, as docs/reference/differences.md lists them: a pattern and the reason.
ABSENT_SERIES: dict[str, str] = {
    r"go_.*|nomad_runtime_(total_)?gc_.*": "Go's runtime and its garbage collector",
    r"nomad_raft_(boltdb_.*|thread_.*|fsm_enqueue|leader_oldestLogAge)": "BoltDB, and the threads of Nomad's Raft library",
    r"nomad_(serf_(queue|snapshot)_.*|memberlist_(msg_alive|queue_broadcasts))": "the queues and files of Serf",
    r"nomad_nomad_(eval_(ack|create|dequeue|reblock|update)|rpc_(eval|plan)_write|plan_wait_for_index|broker_total_cancelable"
    r"|worker_(create_eval|dequeue_eval|reblock_eval|send_ack|update_eval|wait_for_index))": "calls of scheduler workers",
    r"nomad_nomad_(fsm_apply_)?service_registration_(upsert|delete_id)|nomad_nomad_rpc_service_registration_write":
        "services are a view of allocations",
    r"nomad_nomad_blocked_evals_total_quota_limit|nomad_client_unallocated_network": "quotas and bandwidth",
    r"nomad_nomad_(leader_(establish_leadership|reconcile|reconcileMember)|fsm_(cluster_meta|autopilot|apply_scheduler_config))":
        "what a lone leader of Nomad does when it starts",
    r"nomad_(client_(rpc_.*|acl_resolve_token|host_volume_.*)|nomad_(acl_accessorForSecretToken|alloc_get_allocs"
    r"|client_host_.*|rpc_(accept_conn|client_host_volume_write)|client_introduction_violation_num|event_broker_.*))":
        "internal calls that are not in Nomad's reference",
    r"nomad_(memberlist_gossip|nomad_fsm_(node_status_update|apply_wrapped_root_key_upsert))":
        "timers without a sample: a lone server sends no gossip, a node registers as ready, and no identity is signed",
    r"nomad_nomad_(rpc_)?host_volume_list": "both kinds of volumes are counted as volume.list",
}

# Events that only one of the two sends: a pattern for "AGENT TOPIC TYPE", and the reason.
OWN_EVENTS: dict[str, str] = {
    r"Nomad Node AllocationUpdated": "a report about allocations does not rewrite their node",
    r"Nomad Evaluation AllocationUpdateDesiredStatus": "evaluations without a change of an allocation are EvaluationUpdated",
    r"Nomad (Node NodeStreamEvent|HostVolume NodeRegistration)": "nodes and host volumes are ready when they are registered",
    r"Serai Variable VariableUpdated": "Nomad has this topic from 2.0 on",
}

# Fields that these records lack in all of Serai's API.
ABSENT_FIELDS: set[str] = {
    "ACLPolicy.RulesJSON", "Allocation.SigningKeyID", "Evaluation.PlanAnnotations", "Node.ComputedClass",
    "Node.IdentitySigningKeyID", "NodePool.Hash",
}

# Series whose sums must be equal at the end.
EQUAL_SUMS: str = (
    r"nomad_nomad_(job_summary_(queued|running|failed)|job_status_.*|blocked_evals_(job_)?(cpu|memory)"
    r"|blocked_evals_total_blocked|broker_total_waiting|heartbeat_active|autopilot_.*)|nomad_raft_peers"
    r"|nomad_client_(allocated_(cpu|memory|max_memory|disk)|allocations_(running|blocked)|tasks_running"
    r"|allocs_(restart|oom_killed))|nomad_scheduler_allocs_reschedule_(attempted|limit)")
# Series whose names in statsd, where labels are parts of the name, must be equal.
STATSD_NAMES: str = (
    r"nomad\.(nomad\.(job_summary\.running|broker\.wait_time)\.web|client\.(allocs\..*\.web\.|(host\.memory|allocated).*\.ready\.eligible)"
    r"|nomad\.blocked_evals\.(job.*large|cpu)|scheduler\.allocs)")


@dataclass
class Observation:
    """What one agent published."""

    types: dict[str, str] = field(default_factory=dict)
    labels: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    sums: dict[str, float] = field(default_factory=dict)
    summary: dict[str, Any] = field(default_factory=dict)
    statsd: list[str] = field(default_factory=list)
    datadog: list[str] = field(default_factory=list)
    events: list[dict[str, Any]] = field(default_factory=list)

    def add_scrape(self, text: str) -> None:
        """Adds the series of a scrape to those of earlier ones, and replaces the sums."""
        self.sums = defaultdict(float)
        family = ""
        for line in text.splitlines():
            if line.startswith("# TYPE "):
                _, _, family, kind = line.split()
                self.types[family] = kind
            elif not line.startswith("#"):
                self.labels[family] |= set(re.findall(r'[{,](\w+)="', line))
                self.sums[family] += float(line.rsplit(" ", 1)[1])


def in_background(lines: Iterable[bytes], take: Callable[[bytes], object]) -> threading.Thread:
    """Hands on each line until its source is closed."""

    def run() -> None:
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            for line in lines:
                take(line)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


@contextlib.contextmanager
def receiving(port: int, lines: list[str]) -> Iterator[None]:
    """Collects the lines that are sent to a UDP port."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", port))
        packets = iter(lambda: receiver.recv(65536), b"")
        reader = in_background(packets, lambda packet: lines.extend(packet.decode().splitlines()))
        yield
        # An empty packet ends the thread, which holds the port while it waits.
        receiver.sendto(b"", ("127.0.0.1", port))
        reader.join(60)


def scrape(agent: Agent, seen: Observation) -> None:
    """Waits until the figures are those of the finished work. Nomad computes them once a second."""

    def is_current() -> bool:
        seen.add_scrape(workload.text(agent, "/v1/metrics?format=prometheus"))
        seen.summary = agent.call("GET", "/v1/metrics")
        is_pushed = any("node_pool.delete_node_pools" in line for line in seen.datadog)
        has_heartbeat = "nomad_nomad_client_update_status" in seen.types
        return seen.sums["nomad_nomad_job_status_dead"] == 3 and is_pushed and has_heartbeat and bool(seen.summary["Samples"])

    agent.require("the metrics are current", is_current, 60, 1)


def observe(program: Path) -> Observation:
    """Runs the workload on a new agent."""
    seen = Observation()
    with receiving(STATSD_PORT, seen.statsd), receiving(DATADOG_PORT, seen.datadog), running_agent(
        program, CONFIGURATION, has_acls=True
    ) as agent:
        stream = http.client.HTTPConnection("127.0.0.1", PORT)
        stream.request("GET", "/v1/event/stream?namespace=*&index=1", headers=agent.headers)
        in_background(stream.getresponse(), lambda line: seen.events.extend(json.loads(line).get("Events", [])))
        for name, step in workload.steps(agent):
            step()
            if name == "scrape":
                scrape(agent, seen)
        agent.require("the stream is current", lambda: any(e["Type"] == "JobBatchDeregistered" for e in seen.events), 60)
    return seen


def reason(table: dict[str, str], subject: str) -> str | None:
    return next((why for pattern, why in table.items() if re.fullmatch(pattern, subject)), None)


def optional_labels(name: str) -> set[str]:
    """The labels of Nomad's series that Serai's may lack."""
    if re.match("nomad_client_allocs_(cpu|memory)_", name):
        # The child jobs are too short to be measured. Nomad keeps the usage of a task for a minute after its end.
        return {"parent_id", "dispatch_id", "periodic_id"}
    # These routes look at no token.
    return {"identity"} if name.startswith("nomad_nomad_rpc_status_") else set()


def series_problems(serai: Observation, nomad: Observation) -> Iterator[str]:
    explained: dict[str, int] = defaultdict(int)
    for name, kind in sorted(nomad.types.items()):
        if name not in serai.types:
            if why := reason(ABSENT_SERIES, name):
                explained[why] += 1
            else:
                yield f"{name} is missing"
        elif serai.types[name] != kind:
            yield f"{name} is a {serai.types[name]}, not a {kind}"
        elif missing := nomad.labels[name] - serai.labels[name] - optional_labels(name):
            yield f"{name} lacks the labels {sorted(missing)}"
        elif re.fullmatch(EQUAL_SUMS, name) and serai.sums[name] != nomad.sums[name]:
            yield f"{name} sums up to {serai.sums[name]}, not {nomad.sums[name]}"
    for why, count in explained.items():
        print(f"{count:4} series are absent: {why}")
    print(f"{len(nomad.types.keys() & serai.types.keys()):4} of Nomad's {len(nomad.types)} series are in Serai's scrape")
    for kind in ("Gauges", "Counters", "Samples"):
        if not serai.summary[kind] or serai.summary[kind][0].keys() != nomad.summary[kind][0].keys():
            yield f"the {kind} of the JSON output are {serai.summary[kind][:1]}, not like {nomad.summary[kind][0]}"


def push_problems(serai: Observation, nomad: Observation) -> Iterator[str]:
    def statsd_names(seen: Observation) -> set[str]:
        names = {re.sub(r":.*\|(\w+).*", r" \1", line) for line in set(seen.statsd) if re.match(STATSD_NAMES, line)}
        return {re.sub(r"[0-9a-f-]{36}", "ID", name) for name in names}

    def datadog_shapes(seen: Observation) -> dict[str, set[str]]:
        shapes: dict[str, set[str]] = defaultdict(set)
        for name, kind, tags in re.findall(r"^([^:\n]+):[^|]+\|(\w+)(?:\|@[^|]+)?\|#(.*)", "\n".join(set(seen.datadog)), re.M):
            shapes[name] |= {f"type {kind}"} | {tag.split(":")[0] for tag in tags.split(",")}
        return shapes

    # Serai has fewer node updates, and does not send the counter of a sleeping task, which has not grown.
    # After the drain it does not evaluate the service again, because no node has become free.
    wanted = {name for name in statsd_names(nomad) if not re.search("node-update|ticks_count|queued-allocs", name)}
    yield from (f"statsd got no {name}" for name in sorted(wanted - statsd_names(serai)))
    ours, theirs = datadog_shapes(serai), datadog_shapes(nomad)
    for name in sorted(ours.keys() & theirs.keys()):
        if missing := theirs[name] - ours[name] - optional_labels(name.replace(".", "_")):
            yield f"DogStatsD's {name} lacks {sorted(missing)}"
    print(f"{len(wanted):4} names in statsd and {len(ours.keys() & theirs.keys())} in DogStatsD are compared")
    if len(wanted) < 20 or len(ours.keys() & theirs.keys()) < 150:
        yield "too little was pushed"


def event_problems(serai: Observation, nomad: Observation) -> Iterator[str]:
    def kinds(seen: Observation) -> set[str]:
        return {f"{event['Topic']} {event['Type']}" for event in seen.events}

    def envelopes(seen: Observation) -> set[str]:
        return {
            f"{event['Topic']} with {sorted(event)}, {sorted(event['Payload'])}, namespace {event['Namespace']!r} and "
            f"{len(event['FilterKeys']) if event['FilterKeys'] is not None else None} filter keys" for event in seen.events
            if event["Topic"] != "Variable"}

    def fields(seen: Observation) -> set[str]:
        return {f"{event['Topic']}.{name}" for event in seen.events for record in event["Payload"].values()
                if isinstance(record, dict) for name, value in record.items() if value}

    for agent, own in (("Nomad", kinds(nomad) - kinds(serai)), ("Serai", kinds(serai) - kinds(nomad))):
        yield from (f"only {agent} sends {kind}" for kind in sorted(own) if not reason(OWN_EVENTS, f"{agent} {kind}"))
    yield from (f"only one sends {envelope}" for envelope in sorted(envelopes(serai) ^ envelopes(nomad)))
    present = {f"{event['Topic']}.{name}" for event in serai.events for record in event["Payload"].values()
               if isinstance(record, dict) for name in record}
    yield from (f"no event has {name}" for name in sorted(fields(nomad) - present - ABSENT_FIELDS))
    yield from (f"an event shows {name}" for name in sorted(fields(serai)) if name.endswith(".SecretID"))
    print(f"{len(kinds(nomad) & kinds(serai)):4} of Nomad's {len(kinds(nomad))} kinds of events are in Serai's stream")


def main() -> int:
    parser = argument_parser(__doc__)
    arguments = parser.parse_args()
    if not arguments.nomad:
        parser.error("--nomad is required")
    enter_namespaces()
    serai, nomad = observe(arguments.programs / "serai"), observe(arguments.nomad)
    problems = [*series_problems(serai, nomad), *push_problems(serai, nomad), *event_problems(serai, nomad)]
    print("\n".join(f"DIFFERENT {problem}" for problem in problems))
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
