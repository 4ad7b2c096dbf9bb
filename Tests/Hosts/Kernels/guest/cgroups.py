"""cgroups.py PROGRAMS CLASSES: takes tasks of each driver through the features that touch a cgroup, on cgroup v2 under systemd.

A node's first task is special, because later ones start in the cgroup of a spare. So the steps use later ones. They learn a
task's cgroup from the kernel, and check what a limit does wherever an emulated machine can show that.
"""
import subprocess
import sys
import time
from pathlib import Path

import agent
import remote
import steps
import tour
from steps import expect, require, shell, step

MIB = 1 << 20
SLICE = Path("/sys/fs/cgroup/serai.slice")
DATA = Path("/srv/data")
DRIVERS = ("exec", "java", "docker")
OVERSUBSCRIPTION = "server {\n default_scheduler_config { memory_oversubscription_enabled = true }\n}\n"


def eventually(attempt):
    return steps.eventually(attempt, seconds=40)


def install():
    unit = Path("debian/common/serai.service").read_text()
    Path("/etc/systemd/system/serai.service").write_text(unit.replace("@BINDIR@", str(programs)).replace("@CONFDIR@", "/etc/serai.d"))
    shell(f"mkdir -p /etc/serai.d /srv/nfs; install -d -m 1777 {DATA}; cp -R {classes} /usr/share/tour; ln -s {programs}/serai /usr/bin")
    Path("/etc/serai.d/tour.hcl").write_text(tour.CONFIGURATION + OVERSUBSCRIPTION)
    Path("/etc/serai.d/node.hcl").write_text(f"""
        data_dir = "/var/lib/serai"
        advertise {{
          http = "{remote.NODE}"
          rpc  = "{remote.NODE}"
          serf = "{remote.NODE}"
        }}
        server {{
          enabled            = true
          bootstrap_expect   = 1
          identity_algorithm = "EdDSA"
        }}
        client {{
          enabled = true
          options = {{ "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }}
        }}""")
    shell("systemctl start serai")
    agent.await_node()


def submit(job, task, **group):
    """Registers a service, or updates it, with the host volume and a variable by which its processes are found."""
    volumes, mounts = agent.volume("data")
    agent.submit(job, "service", [task | mounts | {"Env": {"MARK": job}, "KillSignal": "SIGKILL"}], **volumes, **group)


def start(job, task, **group):
    submit(job, task, **group)
    return agent.running(job)[0]


def group_of(job):
    for group in SLICE.glob("*/task/*/cgroup.procs"):
        for pid in group.read_text().split():
            if f"MARK={job}" in Path(f"/proc/{pid}/environ").read_text().split("\0"):
                return group.parent
    raise steps.Failure(f"no process of {job} runs")


def counter(group, file, name):
    return int(dict(line.split() for line in (group / file).read_text().splitlines())[name])


def sleeper(driver, memory=64):
    task = agent.task(driver, "exec sleep 1d", Resources={"CPU": 10, "MemoryMB": memory, "Resize": "in_place"})
    if driver == "java":
        task["Config"] = {"class": "Sleeper", "class_path": "/usr/share/tour", "jvm_options": ["-Xint", "-XX:-UsePerfData"]}
    return task


def several_tasks():
    agent.run("first", agent.task("exec", "true"))
    # Nothing outside the supervisor shows when its spare is ready, which takes some milliseconds of the guest's clock.
    time.sleep(1)
    for driver in DRIVERS:
        start(driver, sleeper(driver))
        groups[driver] = eventually(lambda: group_of(driver))
    require(groups["exec"].name.startswith(".spare-"), f"{groups['exec']} was no spare's, so the other steps prove little")


def statistics_and_commands():
    for driver in DRIVERS:
        allocation = agent.running(driver)[0]["ID"]
        eventually(lambda: require(
            agent.get(f"client/allocation/{allocation}/stats")["ResourceUsage"]["MemoryStats"]["RSS"] > 0, "no memory is counted"))
        limit = shell(f"serai alloc exec -i=false -t=false {allocation} /bin/busybox cat /sys/fs/cgroup/memory.max")
        expect(f"the limit that a command in {driver} sees", limit, str(64 * MIB))


def adoption():
    """The following steps act on tasks that another agent and another supervisor have started."""
    shell(f"systemctl stop serai; kill -KILL {tour.supervisor()}; systemctl start serai")
    agent.await_node()
    expect("the tasks' cgroups", {driver: group_of(driver) for driver in DRIVERS}, groups)


def resize():
    for driver in DRIVERS:
        start(driver, sleeper(driver, memory=96))
    for driver, group in groups.items():
        eventually(lambda: expect(f"the limit of {driver}", int((group / "memory.max").read_text()), 96 * MIB))

    # The supervisor has 16 MiB.
    protected = (96 * len(DRIVERS) + 16) * MIB
    eventually(lambda: expect("what the slice protects", int((SLICE / "memory.low").read_text()), protected))


def export():
    def frozen():
        return [driver for driver, group in groups.items() if counter(group, "cgroup.events", "frozen")]

    # Files in the places for a temporary copy make the freeze last for the whole export.
    obstacles = [Path("/var/lib/serai/client/exports"), Path("/var/lib/serai/host_volumes/private/.exports")]
    for obstacle in obstacles:
        obstacle.parent.mkdir(parents=True, exist_ok=True)
        obstacle.touch()

    # More than the buffers on the way hold, so the export lasts until it is read.
    (DATA / "large").write_bytes(b"x" * 32 * MIB)
    with subprocess.Popen(["serai", "volume", "export", "-static", "-node", "guest", "data", "-"], stdout=subprocess.PIPE) as command:
        require(command.stdout.read(1), "the export has failed")
        during = frozen()
        command.kill()
    expect("the frozen tasks", during, list(DRIVERS))
    eventually(lambda: expect("the frozen tasks", frozen(), []))
    for file in [DATA / "large", *obstacles]:
        file.unlink()


def names_without_the_agent():
    """Only a task in a spare's cgroup is left to keep the DNS standby alive."""
    agent.stop(*DRIVERS)
    bridge = {"Networks": [{"Mode": "bridge"}]}
    agent.run("first-on-bridge", agent.task("exec", "true"), **bridge)
    script = "until [ -e /data/ask ]; do sleep 1; done; wget -qO /data/answer remote.test:5000; exec sleep 1d"
    start("caller", agent.task("exec", script), **bridge)

    shell("systemctl stop serai")
    try:
        # The standby looks for tasks once a second.
        time.sleep(2)
        (DATA / "ask").touch()
        eventually(lambda: expect("the answer", (DATA / "answer").read_text(), remote.NODE))
    finally:
        shell("systemctl start serai")
    agent.await_node()
    agent.stop("caller")


def memory_under_pressure():
    """Tasks keep their cached files, with and without memory_max, while a neighbour far above its `memory` reads."""
    keepers = {"fixed": 0, "bursting": 64}
    for job, most in keepers.items():
        script = f"dd if=/dev/zero of=/local/table bs=1M count=16 conv=fsync; touch /data/{job}; exec sleep 1d"
        start(job, agent.task("exec", script, Resources={"CPU": 10, "MemoryMB": 24, "MemoryMaxMB": most}))
        eventually((DATA / job).stat)
    eventually(lambda: expect("what the slice protects", int((SLICE / "memory.low").read_text()), (24 + 24 + 16) * MIB))

    shell("systemctl set-property --runtime serai.slice MemoryMax=128M")
    try:
        script = "truncate -s 300M /local/large; dd if=/local/large of=/dev/null bs=1M"
        agent.run("reader", agent.task("exec", script, Resources={"CPU": 10, "MemoryMB": 10, "MemoryMaxMB": 1000}))
    finally:
        shell("systemctl set-property --runtime serai.slice MemoryMax=infinity")

    require(counter(SLICE, "memory.events.local", "max") > 0, "memory was never short")
    for job in keepers:
        cached = counter(group_of(job), "memory.stat", "file") // MIB
        require(cached >= 15, f"{job} has kept {cached} of 16 MiB")
    agent.stop(*keepers)


def disk_weight():
    """An emulated disk is never the bottleneck, so this reads what BFQ was told."""
    task = agent.task("exec", "cat /sys/fs/cgroup/io.bfq.weight; true", config={"io_weight": 300})
    require("no effect" in str(agent.events(agent.run("unweighted", task))), "no event says that BFQ is missing")

    shell("modprobe bfq; echo bfq >/sys/block/vdc/queue/scheduler")
    allocation = agent.run("weighted", task)
    expect("the weight", agent.log(allocation), "default 300")
    require("no effect" not in str(agent.events(allocation)), "an event says that BFQ is missing")


def processor_shares():
    """Busy tasks share the CPU in the proportion of their `cpu`."""
    script = "until [ -e /data/spin ]; do sleep 0.2; done; while [ -e /data/spin ]; do :; done; exec sleep 1d"
    jobs = {"small": 40, "large": 640}
    for job, megahertz in jobs.items():
        start(job, agent.task("exec", script, Resources={"CPU": megahertz, "MemoryMB": 32}))
    busy = [eventually(lambda: group_of(job)) for job in jobs]

    def used_after(seconds):
        # A share of the CPU shows only over a period.
        time.sleep(seconds)
        return [counter(group, "cpu.stat", "usage_usec") for group in busy]

    (DATA / "spin").touch()
    before = used_after(0.3)
    after = used_after(1)
    (DATA / "spin").unlink()
    agent.stop(*jobs)

    small, large = (end - begin for begin, end in zip(before, after))
    require(12 * small < large < 24 * small, f"for 1 and 16 parts of the CPU, the tasks ran for {small} and {large} µs")


def processor_and_process_limits():
    spinner = agent.task("exec", "while :; do :; done", config={"cpu_hard_limit": True})
    start("spinner", spinner)
    eventually(lambda: require(counter(group_of("spinner"), "cpu.stat", "nr_throttled") > 0, "the task is not throttled"))
    for cause in ("cpu", "throttled"):
        eventually(lambda: require(
            f"nomad_client_allocs_pressure_{cause}_seconds{{" in shell("serai operator api '/v1/metrics?format=prometheus'"),
            f"no metric counts the waiting for {cause}"))
    agent.stop("spinner")

    agent.submit("forks", "batch", [agent.task("docker", "for i in $(seq 20); do sleep 9 & done", config={"pids_limit": 10})])
    events = agent.events(agent.ended("forks"))
    require("raise pids_limit" in str(events), "\n".join(events))


def write_limit():
    """A task that writes much more than its memory holds is slowed down, and not killed."""
    agent.request("PUT", "namespace", {"Name": "default", "TrafficLimits": {"DiskWriteMB": 5}})
    started = time.monotonic()
    agent.run("writer", agent.task("exec", "exec dd if=/dev/zero of=/local/file bs=1M count=50 conv=fsync", memory=20))
    require(time.monotonic() - started > 8, "50 MiB were written faster than the limit allows")


def leak_under_the_write_limit():
    """A program that does need more memory is killed, and is not kept waiting where writers are slowed down."""
    script = "/usr/bin/python3 -Sc 'b\"x\" * (200 << 20)'; exec sleep 1d"
    start("leak", agent.task("exec", script, memory=96))
    eventually(lambda: require("OOM Killed" in str(agent.events(agent.running("leak")[0])), "the program was not killed"))

    first_threshold = 90 * MIB
    threshold = int((group_of("leak") / "memory.high").read_text())
    require(threshold > first_threshold, "memory.high was not raised")
    agent.stop("leak")


def shrinking_with_unwritten_data():
    """A resize that the task's unwritten data does not fit stops the task in order, instead of having it killed for memory."""
    agent.request("PUT", "namespace", {"Name": "default", "TrafficLimits": {"DiskWriteMB": 1}})
    script = "[ -e /data/written ] || dd if=/dev/zero of=/local/file bs=1M count=30; touch /data/written; exec sleep 1d"

    def sized(memory):
        return agent.task("exec", script, Resources={"CPU": 10, "MemoryMB": memory, "Resize": "in_place"})

    def events():
        return str([agent.events(allocation) for allocation in agent.get("job/shrinking/allocations")])

    start("shrinking", sized(256))
    eventually((DATA / "written").stat)
    submit("shrinking", sized(12))
    eventually(lambda: require("Terminated" in events() or "Resized" in events(), "the task is neither resized nor stopped"))
    require("OOM Killed" not in events(), events())


def no_cgroup_left():
    agent.stop_all()
    spares = Path("/var/lib/serai/client/supervisor/tasks")

    def left():
        return {file.parent.name for file in SLICE.glob("*/task/*/cgroup.procs")} - {spare.name for spare in spares.glob(".spare-*")}

    eventually(lambda: expect("the cgroups of tasks", left(), set()))


programs, classes = (Path(argument).resolve() for argument in sys.argv[1:])
groups = {}
remote.start()
if step(install) and step(tour.node, "v2") and step(several_tasks):
    for each in (statistics_and_commands, adoption, resize, export, names_without_the_agent, memory_under_pressure, disk_weight,
                 processor_shares, processor_and_process_limits):
        step(each)
    step(tour.out_of_memory, "docker")
    step(write_limit)
    step(leak_under_the_write_limit)
    step(shrinking_with_unwritten_data)
    step(no_cgroup_left)

if steps.failed:
    print(shell("journalctl --no-pager --lines 60 --unit serai; tail /var/lib/serai/client/supervisor.log", check=False))
    sys.exit("failed: " + ", ".join(steps.failed))
