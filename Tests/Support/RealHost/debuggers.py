#!/usr/bin/env python3
"""debuggers.py SERAI PY_SPY: real debuggers through `alloc exec`, /dev/shm and RDMA nodes, for each driver and network mode."""
import hashlib
import json
import re
import shutil
import sys
from pathlib import Path

from host import booted_host, shell, until

DRIVERS = ("exec", "docker", "podman", "raw_exec")
MODES = ("host", "bridge", "none")
# The programs to attach to. They sleep until their jobs are stopped; nothing waits for that time.
PYTHON = "import os, time\ndef waiting(): print(os.getpid(), flush=True); time.sleep(900)\nwaiting()"
JAVA = """public class Waiting {
  public static void main(String[] arguments) throws Exception {
    System.out.println(ProcessHandle.current().pid());
    Thread.sleep(900000);
  }
}"""
YAMA = Path("/proc/sys/kernel/yama/ptrace_scope")


def installed_jdks():
    """Their directories by major version."""
    homes = {tool.resolve().parents[1] for tool in Path("/usr/lib/jvm").glob("*/bin/jhsdb")}
    return {int(re.search(r'JAVA_VERSION="(\d+)', (home / "release").read_text())[1]): home for home in homes}


def make_image(folder):
    """An image of nothing but links into /usr, where tasks mount the host's."""
    folder.mkdir()
    shell(f"tar -cf {folder}/layer.tar -C / --no-recursion --ignore-failed-read bin lib lib64 tmp")
    digest = hashlib.sha256((folder / "layer.tar").read_bytes()).hexdigest()
    platform = {"os": "linux", "architecture": shell("dpkg --print-architecture").strip()}
    (folder / "config.json").write_text(json.dumps({**platform, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
    (folder / "manifest.json").write_text(json.dumps([{"Config": "config.json", "Layers": ["layer.tar"]}]))
    shell(f"cd {folder}; tar -cf ../image.tar *")


def prepare(host, jdks):
    tools = host.folder / "tools"
    tools.mkdir()
    shutil.copy(sys.argv[2], tools)
    (tools / "Waiting.java").write_text(JAVA)
    shell(f"{jdks[min(jdks)]}/bin/javac {tools}/Waiting.java; chmod 1777 {host.folder}/shared")
    make_image(host.folder / "image")

    # The adapter is /dev/zero under another name. The agent's own Java lies where SDKMAN would put it, in a closed home.
    host.inside(f"""sh -ec 'mount --bind {tools} /usr/local/bin
        mkdir /dev/infiniband; for node in uverbs0 umad0; do mknod -m 666 /dev/infiniband/$node c 1 5; done
        mkdir -m 700 /run/home; mkdir /run/home/jdk; mount --bind {jdks[max(jdks)]} /run/home/jdk'""")
    with open(host.folder / "serai.hcl", "a") as file:
        file.write('plugin "raw_exec" {\nconfig { enabled = true }\n}\nplugin "docker" {\nconfig {\nvolumes { enabled = true }\n}\n}\n')
    host.inside("systemctl set-environment PATH=/run/home/jdk/bin:/usr/sbin:/usr/bin")
    host.inside("systemctl restart serai")


class Task:
    """A running task that has printed its pid."""

    count = 0

    def __init__(self, host, driver, mode="host", config="", resources="", group="", more=""):
        Task.count += 1
        self.host = host
        self.job = f"{driver}-{mode}-{Task.count}"

        if driver == "java":
            config += '\nclass = "Waiting"\nclass_path = "/usr/local/bin"'
        else:
            config += f'\ncommand = "/usr/bin/python3"\nargs = ["-c", {json.dumps(PYTHON)}]'
        if driver in ("docker", "podman"):
            config += f'\nimage = "docker-archive:{host.folder}/image.tar"\nvolumes = ["/usr:/usr:ro", "/etc/alternatives:/etc/alternatives:ro"]'
            config += '\nnetwork_mode = "host"' if mode == "host" else ""

        task = f'task "t" {{\ndriver = "{driver}"\n{more}\nconfig {{\n{config}\n}}\nresources {{\nmemory = 1024\n{resources}\n}}\n}}'
        self.id = host.run(self.job, f'network {{ mode = "{mode}" }}\n{group}\n{task}')
        until(f"{self.job} starts", lambda: host.status(self.id) != "pending")
        assert host.status(self.id) == "running", self.events()
        self.pid = until(f"{self.job} prints its pid", lambda: host.lines(self.id, "logs/t.stdout.0"))[0]

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        self.host.serai("job", "stop", "-detach", self.job)
        print(self.job, "FAILED" if error else "ok", flush=True)

    def events(self):
        return [event["DisplayMessage"] for event in self.host.get(f"allocation/{self.id}")["TaskStates"]["t"]["Events"]]

    def output(self, script):
        return self.host.serai("alloc", "exec", "-i=false", "-t=false", self.id, "/bin/sh", "-c", f"exec 2>&1; {script}")

    def expect(self, script, pattern):
        output = self.output(script)
        assert re.search(pattern, output), f"{self.job}: {script}: {output}"


def check_native_debuggers(host):
    cases = [(driver, mode, "") for driver in DRIVERS for mode in MODES]
    cases += [("exec", "host", 'pid_mode = "host"'), ("exec", "bridge", 'userns = "host"')]
    for case in cases:
        with Task(host, *case) as task:
            task.expect(f"/usr/local/bin/py-spy dump --pid {task.pid}", "waiting")
            task.expect(f"gdb -batch -ex bt -p {task.pid}", "Py_RunMain")
            task.expect(f"sh -c 'echo $$; exec strace -p {task.pid}' 2>&1 | {{ read tracer; head -n 1; kill $tracer; }}", "attached")


def check_java_tools(host, jdks):
    with Task(host, "java") as task:
        task.expect(f"readlink /proc/{task.pid}/exe; command -v java; echo $JAVA_HOME/bin/java", r"^(/run/home/jdk/bin/java\n){3}$")

    for version in jdks:
        for mode in MODES:
            with Task(host, "java", mode, f'java_version = "{version}"') as task:
                task.expect(f"jcmd {task.pid} VM.version", f"JDK {version}")
                task.expect(f"jhsdb jstack --pid {task.pid}", "Waiting.main")


def check_shared_memory(host):
    fill = "head -c 100M /dev/zero >/dev/shm/batch && echo fits; true"
    with Task(host, "exec") as task:
        task.expect(fill, "fits")
    with Task(host, "java", config='shm_size = "8m"') as task:
        task.expect(fill, "No space left")

    volume = 'volume "v" {\ntype = "host"\nsource = "shared"\n}'
    with Task(host, "exec", group=volume, more='volume_mount {\nvolume = "v"\ndestination = "/dev/shm"\n}') as task:
        task.expect(fill, "fits")
        assert (host.folder / "shared/batch").exists()


def check_rdma(host):
    with Task(host, "exec") as task:
        task.expect("ls /dev/infiniband; true", "No such file")

    # The first keeps running, so the others share the device with it.
    with Task(host, "exec", resources='device "rdma" {}'):
        for driver in (*DRIVERS, "java"):
            with Task(host, driver, "bridge", resources='device "rdma" {}') as task:
                task.expect("true <>/dev/infiniband/uverbs0; ls /dev/infiniband", "uverbs0" if driver == "raw_exec" else "^uverbs0\n$")
                # An agent without CAP_SYS_RESOURCE says what it has asked for.
                is_clamped = any(f"lockedMemory {1 << 30} " in event for event in task.events())
                assert is_clamped or int(task.output("ulimit -l")) == 1 << 20, task.events()


def main():
    if YAMA.exists() and int(YAMA.read_text()) > 0:
        sys.exit("Yama keeps debuggers from attaching: set kernel.yama.ptrace_scope to 0")

    jdks = installed_jdks()
    with booted_host() as host:
        prepare(host, jdks)
        check_native_debuggers(host)
        check_java_tools(host, jdks)
        check_shared_memory(host)
        check_rdma(host)


if __name__ == "__main__":
    main()
