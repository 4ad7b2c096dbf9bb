"""The configuration of the agents, and the times that the checker is told about it."""

import json

from history import Milliseconds, Record
from machine import Machine

# Longer than in the simulator, because real agents share their CPUs with other tests.
HEARTBEAT_TTL: Milliseconds = 2_000
HEARTBEAT_GRACE: Milliseconds = 4_000
LATENCY: Milliseconds = 3_000


def with_real_times(shape: Record, is_nomad: bool) -> Record:
    """The scenario's cluster as the tour runs it."""
    # Nomad adds a random stagger of up to one TTL.
    stagger = HEARTBEAT_TTL if is_nomad else 0
    return shape | {"Heartbeat": HEARTBEAT_TTL + stagger + HEARTBEAT_GRACE, "Latency": LATENCY}


def server_configuration(machine: Machine, servers: list[Machine], shape: Record) -> str:
    preempts = json.dumps(shape["Preempts"])
    return f"""
        {_common(machine)}
        server {{
          enabled                = true
          bootstrap_expect       = {len(servers)}
          min_heartbeat_ttl      = "{HEARTBEAT_TTL}ms"
          heartbeat_grace        = "{HEARTBEAT_GRACE}ms"
          failover_heartbeat_ttl = "{shape["Failover"]}ms"
          job_tracked_versions   = {shape["TrackedVersions"]}
          server_join {{
            retry_join     = {_addresses(servers)}
            retry_interval = "1s"
          }}
          default_scheduler_config {{
            preemption_config {{
              system_scheduler_enabled   = true
              service_scheduler_enabled  = {preempts}
              batch_scheduler_enabled    = {preempts}
              sysbatch_scheduler_enabled = {preempts}
            }}
          }}
        }}
        autopilot {{
          cleanup_dead_servers = false
        }}
    """


def node_configuration(machine: Machine, number: int, servers: list[Machine], shape: Record) -> str:
    has_volume = number in (shape["VolumeNodes"] or [])
    volume = f'host_volume "data" {{ path = "{machine.volume}" }}' if has_volume else ""
    return f"""
        {_common(machine)}
        client {{
          enabled           = true
          servers           = {_addresses(servers)}
          network_interface = "eth0"
          cgroup_parent     = "/{machine.cgroup}"
          cpu_total_compute = {shape["CPU"]}
          memory_total_mb   = 100000
          gc_max_allocs     = 1000
          {volume}
          meta {{
            rack = "r{number // 2}"
          }}
        }}
        plugin "raw_exec" {{
          config {{
            enabled = true
          }}
        }}
    """


def _common(machine: Machine) -> str:
    return f"""
        name      = "{machine.name}"
        data_dir  = "{machine.disk}"
        bind_addr = "{machine.address}"
    """


def _addresses(machines: list[Machine]) -> str:
    return json.dumps([machine.address for machine in machines])
