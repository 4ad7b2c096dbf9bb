"""The steps that every guest runs."""
import json
import os
import socket

import agent
import remote
from agent import expect_facts, run, task
from steps import eventually, expect, note, require, shell, side_by_side, step

WEB_PORT = 8080
CONFIGURATION = f"""
# Emulated on a busy host, the client can be silent for longer than its own server waits.
server {{ heartbeat_grace = "3m" }}
client {{
  network_interface = "eth0"
  options = {{ "user.denylist" = "" }}
  host_volume "data" {{ path = "/srv/data" }}
  host_volume "nfs" {{ path = "/srv/nfs" }}
  images {{ insecure_registries = ["{remote.ADDRESS}:5000"] }}
}}
"""
# What a task finds out about itself, as `name=value`.
PROBE = """
can() { name=$1; shift; if (eval "$@") >/dev/null 2>&1; then echo $name=yes; else echo $name=no; fi; }
echo uid=$(id -u)
read inside outside count </proc/self/uid_map; echo first_id=$outside
echo seccomp=$(awk '/^Seccomp:/ { print $2 }' /proc/self/status)
can write_own 'for folder in /local /alloc/data /secrets /tmp; do : >$folder/probe || exit; done'
can write_etc ': >/etc/probe'
can mount 'mount -t tmpfs none /tmp'
can see_host 'test -e /test || grep -qa systemd /proc/1/comm'
can set_sysctl 'echo 60 >/proc/sys/vm/swappiness'
"""
IMAGE_PROBE = """
echo platform=$PLATFORM
echo owners=$(stat -c %u /bin/busybox /home/own)
can see_deleted 'test -e /etc/deleted'
can change_own 'echo more >>/home/own && mv /home/own /home/moved'
can read_shadow 'cat /etc/shadow'
can chown 'chown 7:7 /etc/passwd'
"""
WALLS = {"seccomp": "2", "write_own": "yes", "mount": "no", "see_host": "no", "set_sysctl": "no"}
# Whether overlays can have idmapped layers. Then no task of the tour has a reason for the host's ids.
maps_layers = True
launcher = ""


def unit(name):
    return shell(f"systemctl show --value --property {name} serai")


def supervisor():
    return shell("pgrep --oldest --full '^serai-supervisor -runtime /var/lib/serai/'")


def imitate_linux_5_15():
    """Has the agent, the supervisor and `doctor` refused what Linux 5.14 and 5.15 lack."""
    global launcher
    launcher = "/usr/share/tour/older-kernel 5.15"
    os.makedirs("/etc/systemd/system/serai.service.d", exist_ok=True)
    with open("/etc/systemd/system/serai.service.d/imitation.conf", "w") as file:
        file.write(f"[Service]\nExecStart=\nExecStart={launcher} /usr/bin/serai agent -config /etc/serai.d\n")


def install(settings=""):
    shell("dpkg --force-unsafe-io --install serai.deb; mkdir -p /srv/nfs; install -d -m 1777 /srv/data")
    # Where this program is, the agent asks it whether firewalld runs, which costs an emulated processor ten seconds.
    shell("[ ! -e /usr/bin/firewall-cmd ] || chmod -x /usr/bin/firewall-cmd")
    with open("/etc/serai.d/tour.hcl", "w") as file:
        file.write(CONFIGURATION + settings)
    shell("systemctl enable --now serai")
    agent.await_node()


def node(cgroups):
    attributes = agent.get("node/" + agent.get("nodes")[0]["ID"])["Attributes"]
    note(f"Linux {os.uname().release}, pages of {os.sysconf('SC_PAGE_SIZE') // 1024} KiB, {attributes['cpu.totalcompute']} MHz")
    expect("cpu.arch", attributes["cpu.arch"], remote.ARCHITECTURE)
    expect("os.cgroups.version", attributes["os.cgroups.version"], cgroups[1:])
    require(int(attributes["cpu.totalcompute"]) >= 500, "the node has next to no CPU to offer")
    require(cgroups == "v2" or " cgroup2 " not in shell("cat /proc/mounts"), "cgroup v2 is mounted too")


def findings():
    """What `serai doctor` says. Anything but `ok` is noted."""
    output = shell(f"{launcher} serai doctor -json", check=False)
    require(output.startswith("{"), output)
    found = json.loads(output)["Findings"]
    for finding in found:
        if finding["Status"] != "ok":
            note(f"{finding['Status']} {finding['Check']}: {finding['Message']}")
    return found


def doctor():
    found = findings()
    require(all(finding["Status"] != "fault" for finding in found), "it finds a fault")
    require(any(finding["Check"] == "java" and finding["Status"] == "ok" for finding in found), "it finds no Java")
    has_own_ids = all(finding["Status"] == "ok" for finding in found if finding["Check"] == "userns")
    expect("whether it promises all tasks their own ids", has_own_ids, maps_layers)


def expect_own_ids(allocation, found):
    if found["first_id"] == "0":
        require(not maps_layers, "the task has the host's ids")
        require(any(" ids" in event for event in agent.events(allocation)), "no event says that the task has the host's ids")


def exec_as(user):
    allocation = run(f"exec-{user}", task("exec", PROBE, user=user, config={"writable_dirs": ["/etc"]}))
    is_root = user == "root"
    expect_own_ids(allocation, expect_facts(allocation, uid="0" if is_root else "65534", write_etc="yes" if is_root else "no", **WALLS))
    require(not os.path.exists("/etc/probe"), "the task wrote to the host's /etc")


def container_as(user):
    allocation = run(f"container-{user}", task("docker", PROBE + IMAGE_PROBE, user=user))
    as_root = "yes" if user == "root" else "no"
    expect_own_ids(allocation, expect_facts(
        allocation, uid="0" if user == "root" else "1000", platform=remote.ARCHITECTURE, owners="0 1000", see_deleted="no",
        change_own="yes", write_etc=as_root, read_shadow=as_root, chown=as_root, **WALLS))


def java_as(user):
    config = {"class": "Hello", "class_path": "/usr/share/tour", "jvm_options": ["-Xint", "-XX:+UseSerialGC", "-XX:-UsePerfData"]}
    expect("the output", agent.log(run(f"java-{user}", task("java", "", user=user, memory=128, Config=config))), user)


def host_volume(driver, name="data", folder="/srv/data"):
    """Files keep their owners on the way in and out."""
    user, number = ("app", 1000) if driver == "docker" else ("nobody", 65534)
    shell(f"install -m 600 -o {number} /etc/hostname {folder}/{driver}.in")
    group, mounts = agent.volume(name)
    run(f"volume-{name}-{driver}", task(driver, f"cp /data/{driver}.in /data/{driver}.out", user=user, **mounts), **group)
    expect("the owner of the task's file", os.stat(f"{folder}/{driver}.out").st_uid, number)


def out_of_memory(driver):
    job = f"memory-{driver}"
    agent.submit(job, "batch", [task(driver, "exec dd if=/dev/zero of=/dev/null bs=64M count=1", memory=16)])
    allocation = agent.ended(job)
    require(any("OOM Killed" in event for event in agent.events(allocation)), agent.account(allocation))


def start_web(job="web", port=WEB_PORT):
    """A container behind a mapped port, and a sidecar that serves its neighbours on loopback. Both outlast the tour."""
    server = task("docker", "echo web >/local/index.html; exec httpd -f -v -p 80 -h /local")
    sidecar = task("exec", "echo sidecar >/local/index.html; exec httpd -f -p 127.0.0.1:81 -h /local", name="sidecar",
                   Lifecycle={"Hook": "prestart", "Sidecar": True})
    agent.submit(job, "service", [server, sidecar],
                 Networks=[{"Mode": "bridge", "ReservedPorts": [{"Label": "http", "Value": port, "To": 80}]}],
                 Services=[{"Name": job, "PortLabel": "http"}])
    agent.running(job)


def expect_page(port=WEB_PORT):
    expect("the page on the remote machine", remote.fetch(port), "web")
    expect("the page on the node", remote.fetch(port, connection=socket.socket()), "web")


def in_web(script, job="web"):
    """The output of a script that `alloc exec` runs in the web server's container."""
    return shell(f"serai alloc exec -i=false -t=false -task main {agent.running(job)[0]['ID']} /bin/sh -c '{script}'")


def web_servers():
    return shell("pgrep --oldest --full '^httpd -f -v'; pgrep --oldest --full '^httpd -f -p 127'")


def bridge_port():
    start_web()
    eventually(expect_page)


def dns():
    script = f"echo service=$(wget -qO- web.service.consul:{WEB_PORT}); echo caller=$(wget -qO- remote.test:5000)"
    expect_facts(run("dns", task("docker", script)), service="web", caller=remote.NODE)


def sidecar():
    eventually(lambda: expect("the sidecar's page", in_web("wget -qO- 127.0.0.1:81"), "sidecar"))


def mesh_sidecar():
    """One container reaches another through two proxies."""
    upstream = {"Proxy": {"Upstreams": [{"DestinationName": "inner", "LocalBindPort": 90}]}}
    for job, script, service in (("inner", "echo inner >/local/index.html; exec httpd -f -p 80 -h /local", {}),
                                 ("outer", "until wget -qO- 127.0.0.1:90; do sleep 3; done; exec sleep 1d", upstream)):
        proxy = {"SidecarService": service, "SidecarTask": {"Resources": {"CPU": 10, "MemoryMB": 64}}}
        agent.submit(job, "service", [task("docker", script, KillSignal="SIGKILL")], Networks=[{"Mode": "bridge"}],
                     Services=[{"Name": job, "PortLabel": "80", "Connect": proxy}])
    agent.running("inner")
    outer = agent.running("outer")[0]
    eventually(lambda: expect("the page", agent.log(outer), "inner"))
    agent.stop("outer", "inner")


def alloc_exec():
    allocation = agent.running("web")[0]["ID"]
    expect("the output", in_web("cat /local/index.html; grep Seccomp: /proc/self/status").split(), ["web", "Seccomp:", "2"])
    script = f"serai alloc exec -i=false -t=false -task sidecar {allocation} /bin/sh -c 'id -un; exit 3' || echo $?"
    expect("user and status in the sidecar", shell(script).split(), ["nobody", "3"])


def surviving(harm):
    """Tasks go on through `harm`: they keep their processes, ports and logs, and one that ends later has its exit status."""
    job = "outlasting-" + harm.__name__
    group, mounts = agent.volume("data")
    shell(f"mkfifo -m 666 /srv/data/{job}")
    agent.submit(job, "batch", [task("docker", f"cat /data/{job}; exit 7", config={"network_mode": "none"}, **mounts)], **group)
    agent.running(job)
    servers = web_servers()
    harm()
    expect_page()
    expect("what `alloc exec` prints", eventually(lambda: in_web("echo here")), "here")
    expect("the servers' processes", web_servers(), servers)
    shell(f"echo last words >/srv/data/{job}")
    allocation = agent.ended(job)
    require("Terminated: Exit Code: 7" in agent.events(allocation), agent.account(allocation))
    expect("the log", agent.log(allocation), "last words")
    run("after-" + harm.__name__, task("exec", "true"))


def kill_of_the_agent():
    def agent_killed():
        old, parent = unit("MainPID"), supervisor()
        shell(f"kill -KILL {old}")
        expect_page()
        eventually(lambda: require(unit("MainPID") not in (old, "0") and unit("ActiveState") == "active", "no new agent"))
        agent.await_node()
        expect("the supervisor", supervisor(), parent)

    surviving(agent_killed)


def kill_of_the_supervisor():
    def supervisor_killed():
        old = supervisor()
        shell(f"kill -KILL {old}")
        eventually(lambda: require(supervisor() != old, "no new supervisor"))

    surviving(supervisor_killed)


def reboot():
    """After it, the agent starts the same allocation again."""
    agent.await_node()
    # This program makes eth0 while the guest boots. That is the one good reason for a start to fail.
    journal = shell("journalctl --no-pager --boot --unit serai")

    # Not NRestarts, which can rise several times for one failure.
    failures = journal.count("Failed with result")
    require(failures <= journal.count("this host has no interface"), f"the agent failed to start:\n{journal}")
    eventually(expect_page)
    agent.running("web")
    expect("the sidecar's page", eventually(lambda: in_web("wget -qO- 127.0.0.1:81")), "sidecar")


def nothing_left():
    agent.stop_all()

    def check():
        agent.request("PUT", "client/gc")
        leftovers = [finding for finding in findings() if finding["Check"] == "leftovers"]
        require(leftovers and all(finding["Status"] == "ok" for finding in leftovers), "doctor finds leftovers")

    eventually(check, seconds=120)


def before_reboot(cgroups):
    side_by_side((node, cgroups), doctor, bridge_port, (exec_as, "nobody"), (exec_as, "root"), (container_as, "app"),
                 (container_as, "root"))
    side_by_side((java_as, "nobody"), (java_as, "root"), (host_volume, "exec"), (host_volume, "docker"),
                 (out_of_memory, "exec"), (out_of_memory, "docker"))
    side_by_side(dns, sidecar, mesh_sidecar, alloc_exec)
    step(kill_of_the_agent)
    step(kill_of_the_supervisor)
