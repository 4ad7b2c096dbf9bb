"""Many small containers on a small host."""
import time

import agent
import remote
from steps import PATIENCE, eventually, expect, note, require, shell

COUNT = 100
# The least that a task can reserve is 10 MB, and 100 of them are more than the kernel leaves of 1 GB.
SETTINGS = "client {\n  memory_total_mb = 2000\n  cpu_total_compute = 2000\n}\n"


def megabytes(path, field):
    with open(path) as file:
        return next(int(line.split()[1]) for line in file if line.startswith(field + ":")) / 1024


def hundred_containers():
    """Each is a web server with a network and a mapped port of its own."""
    before, start = megabytes("/proc/meminfo", "MemAvailable"), time.monotonic()
    server = agent.task("docker", "echo $NOMAD_ALLOC_ID >/local/index.html; exec httpd -f -p 80 -h /local", memory=10,
                        config={"ports": ["http"]})
    agent.submit("many", "service", [server], Count=COUNT, EphemeralDisk={"SizeMB": 10},
                 Networks=[{"DynamicPorts": [{"Label": "http", "To": 80}]}],
                 Services=[{"Name": "many", "PortLabel": "http", "Provider": "nomad"}])
    agent.running("many", COUNT, seconds=4 * PATIENCE)
    note(f"all run after {time.monotonic() - start:.0f} s")
    for service in agent.watch("service/many", lambda services: len(services) == COUNT):
        eventually(lambda: expect("the page", remote.fetch(service["Port"]), service["AllocID"]))
    after = megabytes("/proc/meminfo", "MemAvailable")
    used = megabytes(f"/proc/{shell('systemctl show --value --property MainPID serai')}/smaps_rollup", "Pss")
    note(f"of {megabytes('/proc/meminfo', 'MemTotal'):.0f} MiB, {before:.0f} were available and {after:.0f} are: "
         f"{(before - after) / COUNT:.1f} MiB for each container; the agent has {used:.0f} MiB")
    require("oom_kill 0" in shell("grep oom_kill /proc/vmstat"), "the kernel killed a process for want of memory")
