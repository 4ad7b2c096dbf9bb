"""The options that the comparison combines, and jobs in which every two of their values meet."""

import itertools
import zlib
from typing import Any

from containers import REGISTRY, container_job

# The test's own folder on the node.
NODE_FOLDER: str = "/run/node"
# What jobs mount. Its parent is closed to other users, or Serai would keep tasks from making set-user-id files.
FILES_FOLDER: str = f"{NODE_FOLDER}/closed/files"

CLIENT: str = f"""
    client {{
      cni_path = "/usr/lib/cni"
      host_volume "files" {{ path = "{FILES_FOLDER}" }}
      host_network "second" {{ cidr = "10.98.0.0/24" }}
      host_network "six" {{ cidr = "fd99::/64" }}
      options = {{ "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }}
      CLIENT_OPTIONS
    }}
    server {{ default_scheduler_config {{ memory_oversubscription_enabled = true }} }}
    plugin "docker" {{
      config {{
        infra_image = "{REGISTRY}/probe:pause"
        gc {{ image = false }}
        PLUGIN_OPTIONS
      }}
    }}
"""
VOLUMES: str = "volumes { enabled = true }\n"
# A node's client options, its plugin options, and the name server of its host.
NODES: dict[str, tuple[str, str, str]] = {
    "plain": ("", "", "10.99.0.2"),
    "open": ("", VOLUMES + 'allow_privileged = true\nallow_caps = ["all"]', "10.99.0.2"),
    "tuned": (
        'bridge_network_subnet = "172.28.0.0/24"\nbridge_network_subnet_ipv6 = "fd28::/64"\nbridge_network_hairpin_mode = true\n'
        'preferred_address_family = "ipv6"',
        VOLUMES + 'pids_limit = 500\nallow_caps = ["chown", "dac_override", "fowner", "kill", "net_raw", "setgid", "setuid"]',
        "127.0.0.53",
    ),
}


def network(mode: str = "", port: dict[str, Any] | None = None, **more: Any) -> dict[str, Any]:
    return {"Networks": [{"Mode": mode, "DynamicPorts": [{"Label": "http"} | (port or {})]} | more]}


def bind(source: str, target: str, **more: Any) -> dict[str, Any]:
    return {"type": "bind", "source": source, "target": target} | more


MAPPED: dict[str, Any] = {"To": 8080}
PUBLISHED: dict[str, Any] = {"ports": ["http"]}
DNS: dict[str, Any] = {"Servers": ["10.99.0.53"], "Searches": ["group.test"], "Options": ["ndots:2"]}
FILES: dict[str, Any] = {"Volumes": {"files": {"Name": "files", "Type": "host", "Source": "files"}}}

# What each value adds to the task's `config`, to the `task` or to the `group`. The first of an option is its default.
# Docker cannot start a privileged container where the agent lacks a capability, so `privileged` is not among them.
OPTIONS: dict[str, dict[str, dict[str, dict[str, Any]]]] = {
    "node": {name: {} for name in NODES},
    "image": {name: {"config": {"image": f"{REGISTRY}/probe:{name}"}} for name in ("root", "service", "scratch")},
    "user": {
        "image": {},
        "root": {"task": {"User": "root"}},
        "named": {"task": {"User": "app"}},
        "numeric": {"task": {"User": "77:50"}},
        "groups": {"task": {"User": "1000"}, "config": {"group_add": ["44", "70000"]}},
        "large": {"task": {"User": "297536"}},
    },
    "network": {
        "ports": {"group": network(port=MAPPED), "config": PUBLISHED},
        "second": {"group": network(port={"HostNetwork": "second"}), "config": PUBLISHED | {"network_mode": "bridge"}},
        "six": {"group": network(port=MAPPED | {"HostNetwork": "six"}), "config": PUBLISHED},
        "host": {"group": network(), "config": {"network_mode": "host"}},
        "none": {"config": {"network_mode": "none"}},
        "group": {"group": network("bridge", MAPPED)},
        "named-group": {"group": network("bridge", {"HostNetwork": "second"}, Hostname="team", DNS=DNS)},
    },
    "names": {
        "default": {},
        "hostname": {"config": {"hostname": "box.example.test"}},
        "hosts": {"config": {"extra_hosts": ["db:10.99.0.7", "db6:fd99::7"]}},
        "gateway": {"config": {"extra_hosts": ["host.docker.internal:host-gateway"]}},
        "dns": {"config": {"dns_servers": ["10.99.0.54"], "dns_search_domains": ["task.test"], "dns_options": ["timeout:1"]}},
        "search": {"config": {"dns_search_domains": ["task.test"]}},
    },
    "caps": {
        "default": {},
        "none": {"config": {"cap_drop": ["all"]}},
        "few": {"config": {"cap_drop": ["ALL"], "cap_add": ["CHOWN", "setuid", "CAP_SETGID"]}},
        "network": {"config": {"cap_add": ["net_admin", "net_raw"]}},
        "admin": {"config": {"cap_add": ["sys_admin"]}},
        "database": {"config": {"cap_add": ["ipc_lock", "sys_nice"]}},
        "debug": {"config": {"cap_add": ["sys_ptrace"]}},
    },
    "security": {
        "default": {},
        "no-new-privileges": {"config": {"security_opt": ["no-new-privileges"]}},
        "unconfined": {"config": {"security_opt": ["seccomp=unconfined"]}},
        "read-only": {"config": {"readonly_rootfs": True}},
    },
    "shares": {"nothing": {}} | {name: {"config": {f"{name}_mode": "host"}} for name in ("pid", "ipc", "uts", "userns")},
    "process": {
        "default": {},
        "terminal": {"config": {"tty": True, "interactive": True}},
        "input": {"config": {"interactive": True, "work_dir": "/site/new", "args": ["task", "${NOMAD_TASK_NAME}"]}},
        "entrypoint": {
            "config": {"entrypoint": ["/bin/probe", "other"], "command": "word"},
            "task": {"KillSignal": "SIGUSR1", "Env": {"HOME": "/local", "FROM_IMAGE": "", "dotted.name": "1"}},
        },
    },
    "init": {"no": {}, "yes": {"config": {"init": True}}},
    "limits": {
        "default": {},
        "ulimit": {"config": {"ulimit": [{"nofile": "1000:2000", "nproc": "4000", "memlock": "32768", "core": "0"}]}},
        "ipc": {"config": {"shm_size": 8 << 20, "sysctl": [{"kernel.msgmax": "4321"}]}},
        "network": {"config": {"sysctl": [{"net.core.somaxconn": "777", "net.ipv4.ip_unprivileged_port_start": "100"}]}},
        "cgroup": {"config": {"pids_limit": 200, "oom_score_adj": 7, "memory_hard_limit": 40}},
        "burst": {"config": {"cpu_hard_limit": True}, "task": {"Resources": {"CPU": 20000, "MemoryMB": 32, "MemoryMaxMB": 48}}},
    },
    "storage": {
        "none": {},
        "task": {
            "config": {
                "volumes": ["local/new:/mnt/a", "secrets/key:/etc/key:ro", "../alloc/data:/mnt/c:rw:z", ".:/app"],
                "mount": [bind("local", "/mnt/b")],
            }
        },
        "host": {"config": {"volumes": [f"{FILES_FOLDER}:/mnt/a", f"{NODE_FOLDER}/node.sock:/var/run/node.sock"]}},
        "read-only": {"config": {"mount": [bind(f"{FILES_FOLDER}", "/mnt/a", readonly=True)]}},
        "volume": {"group": FILES, "task": {"VolumeMounts": [{"Volume": "files", "Destination": "/mnt/a"}]}},
        "named": {"config": {"mount": [{"type": "volume", "source": "v${NOMAD_ALLOC_ID}", "target": "/mnt/b"}]}},
        "tmpfs": {
            "config": {
                "mount": [
                    {"type": "tmpfs", "target": "/run"},
                    {"type": "tmpfs", "target": "/mnt/c", "tmpfs_options": [{"size": 4 << 20, "mode": 0o750}]},
                    {"type": "tmpfs", "target": "/tmp"},
                    {"type": "tmpfs", "target": "/mnt/b"},
                ]
            }
        },
    },
    "device": {"none": {}, "one": {"config": {"devices": [{"host_path": "/dev/full", "container_path": "/dev/extra"}]}}},
}

# Values that Nomad or Docker refuses together: each of the first with each of the second.
CONFLICTS: list[tuple[str, str]] = [
    ("node=plain node=tuned", "caps=network caps=admin caps=database caps=debug"),
    ("node=plain", "storage=host storage=read-only storage=named"),
    ("image=scratch", "user=root user=named"),
    ("network=host", "limits=network"),
    ("network=group network=named-group", "names=hostname names=gateway names=dns names=search"),
    ("shares=uts", "names=hostname"),
    ("shares=ipc", "limits=ipc"),
]
REFUSED: set[frozenset[str]] = {frozenset(pair) for one, other in CONFLICTS for pair in itertools.product(one.split(), other.split())}

# A value of each option, as `option=value`.
Case = tuple[str, ...]


def cases() -> list[Case]:
    """Cases in which every two values meet that may. The first have only defaults, as most real jobs do."""
    values = [[f"{option}={value}" for value in choices] for option, choices in OPTIONS.items()]
    pairs = {frozenset(pair) for one, other in itertools.combinations(values, 2) for pair in itertools.product(one, other)}
    missing = pairs - REFUSED
    result: list[Case] = []

    def scatter(*parts: object) -> int:
        return zlib.crc32(repr((len(result), parts)).encode())

    def complete(chosen: list[str], attempt: int) -> Case:
        for choices in sorted(values, key=lambda choices: scatter(attempt, choices[0])):
            allowed = [value for value in choices if not any(frozenset((value, other)) in REFUSED for other in chosen)]
            if not allowed:
                return ()
            if not set(chosen) & set(choices):
                gains = {value: sum(frozenset((value, other)) in missing for other in chosen) for value in allowed}
                chosen = [*chosen, max(allowed, key=lambda value: (gains[value], scatter(attempt, value)))]
        return tuple(value for choices in values for value in choices if value in chosen)

    def met(case: Case) -> set[frozenset[str]]:
        return missing & set(map(frozenset, itertools.combinations(case, 2)))

    defaults = [choices[0] for choices in values]
    for change in ("network=ports", "network=host", "network=group", "image=service", "node=open"):
        result.append(tuple(change if change in choices else default for choices, default in zip(values, defaults)))
        missing -= met(result[-1])
    while missing:
        seeds = sorted(map(sorted, missing), key=scatter)[:12]
        result.append(max((complete(seed, attempt) for attempt, seed in enumerate(seeds)), key=lambda case: len(met(case))))
        if not met(result[-1]):
            raise ValueError(f"no job can have {seeds[0]}: add the pair to CONFLICTS")
        missing -= met(result[-1])
    return result


def configuration(node: str) -> str:
    """The agent's configuration, the same for Serai and Nomad."""
    client, plugin, _ = NODES[node]
    return CLIENT.replace("CLIENT_OPTIONS", client).replace("PLUGIN_OPTIONS", plugin)


def job(name: str, case: Case) -> dict[str, Any]:
    result = container_job(name, {})
    group = result["TaskGroups"][0]
    task = group["Tasks"][0]
    task["KillTimeout"] = 30 * 10**9
    task["SurvivesOOMKills"] = True  # The probe has a child killed for memory. Nomad ignores the field.
    task["Templates"] = [
        {"EmbeddedTmpl": "key", "DestPath": "secrets/key"},
        {"EmbeddedTmpl": "private", "DestPath": "local/private", "Perms": "600", "Uid": 1000, "Gid": 50},
    ]
    for option, _, value in (part.partition("=") for part in case):
        for place, more in OPTIONS[option][value].items():
            {"config": task["Config"], "task": task, "group": group}[place].update(more)
    return result
