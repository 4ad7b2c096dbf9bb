"""A host under a real systemd, in namespaces. It sees the machine read-only, and has no network beyond its own."""
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import uuid
from pathlib import Path

HERE = Path(__file__).resolve().parent
UNIT = HERE.parents[2] / "debian/common/serai.service"
ADDRESS = "10.88.0.1"


def shell(script):
    result = subprocess.run(["sh", "-ec", script], capture_output=True, text=True)
    assert result.returncode == 0, f"{script}: {result.stdout}{result.stderr}"
    return result.stdout


def until(what, look, seconds=60):
    deadline = time.monotonic() + seconds
    while not (value := look()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.1)
    return value


def task(name, script, more=""):
    script = json.dumps(script).replace("${", "$${")
    return f'task "{name}" {{\ndriver = "exec"\nconfig {{\ncommand = "/bin/bash"\nargs = ["-c", {script}]\n}}\n{more}\n}}\n'


class Host:
    """The unit `serai` is the packaged one, with a client. The unit `server` is its server, which outlasts a shutdown."""

    def __init__(self, program, folder):
        self.program = program
        self.folder = folder
        self.holder = None
        mounts = map(str.split, Path("/proc/mounts").read_text().splitlines())
        self.hierarchies = [m[1:4] for m in mounts if m[2].startswith("cgroup") and m[1].startswith("/sys/fs/cgroup")]

        for name in ("units", "shared"):
            (folder / name).mkdir()
        folder.chmod(0o755)
        (folder / "resolv.conf").touch()
        for name in ("default", "sysinit", "basic", "shutdown"):
            (folder / f"units/{name}.target").write_text("[Unit]\nDefaultDependencies=no\n")

        self.add_agent("server", "DefaultDependencies=no", 'server {\nenabled = true\nbootstrap_expect = 1\nheartbeat_grace = "10m"\n}')
        self.add_agent("serai", "", f"""
            ports {{ http = 5646 }}
            client {{
              enabled = true
              servers = ["{ADDRESS}"]
              network_interface = "eth0"
              cpu_total_compute = 100000
              memory_total_mb = 100000
              options = {{ "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }}
              host_volume "shared" {{ path = "{folder}/shared" }}
            }}""")

    def add_agent(self, name, unit_options, configuration):
        base = self.folder / name
        # The test is outside this host's namespaces, and so no operator.
        configuration += "\nacl { enabled = false }"
        Path(f"{base}.hcl").write_text(f'name = "{name}"\ndata_dir = "{base}"\nbind_addr = "{ADDRESS}"\n{configuration}\n')
        unit = UNIT.read_text().replace("@BINDIR@/serai", self.program).replace("@CONFDIR@", f"{base}.hcl")
        unit += f"[Unit]\n{unit_options}\n[Service]\nStandardOutput=append:{base}.log\nStandardError=inherit\n"
        (self.folder / f"units/{name}.service").write_text(unit)

    def boot_script(self):
        groups = "; ".join(f"mkdir -p {top}; mount -t {kind} -o {options} cgroup {top}" for top, kind, options in self.hierarchies)
        if len(self.hierarchies) > 1:
            # systemd must not mount further hierarchies, which would change the machine's.
            groups += "; mount -o remount,bind,ro /sys/fs/cgroup"
        return f"""
            mount --bind {self.folder} {self.folder}; mount -o remount,bind,ro /
            mount --bind {self.folder}/resolv.conf /etc/resolv.conf
            mount -t tmpfs -o mode=755 run /run; mkdir /run/dev /run/proc /run/sys
            mount -t proc proc /run/proc; mount -t sysfs -o ro sysfs /run/sys; mount -t tmpfs -o mode=755 dev /run/dev
            for node in null zero full random urandom tty; do touch /run/dev/$node; mount --bind /dev/$node /run/dev/$node; done
            mkdir /run/dev/shm /run/dev/pts; mount -n --move /run/dev /dev
            mount -t sysfs -o ro sysfs /sys; mount -t tmpfs -o mode=755 groups /sys/fs/cgroup; {groups}
            mount --bind -o ro /proc/sys /proc/sys; mount --bind /run/proc/sys/net /proc/sys/net
            echo {uuid.uuid4()} >/run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
            exec setpriv --bounding-set -sys_time,-sys_boot,-sys_module env -i container=other SYSTEMD_GENERATOR_PATH=/none \
              SYSTEMD_UNIT_PATH=/run/systemd/transient:/run/systemd/system:{self.folder}/units /lib/systemd/systemd --log-target=null"""

    def boot(self):
        join = ""
        for top, _, options in self.hierarchies:
            group = Path(top, self.folder.name)
            group.mkdir()
            if "cpuset" in options.split(","):
                shell(f"for file in cpuset.cpus cpuset.mems; do cat {top}/$file >{group}/$file; done")
            join += f"echo $$ >{group}/cgroup.procs; "

        unshare = "exec setpriv --pdeathsig KILL unshare --mount --pid --uts --ipc --cgroup --kill-child --mount-proc"
        self.holder = subprocess.Popen(["sh", "-ec", f'{join}{unshare} sh -ec "$0"', self.boot_script()], cwd="/")
        self.init = int(until("init starts", Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text))
        for top, _, _ in self.hierarchies:
            Path(top, "cgroup.procs").write_text(str(self.holder.pid))

        # Before this, /run may still be the machine's, and systemctl would reach the machine's systemd.
        until("systemd starts", lambda: Path(f"/proc/{self.init}/comm").read_text() == "systemd\n")
        until("systemd is up", lambda: self.inside("systemctl is-system-running || true") in ("running", "degraded"))
        self.inside("systemctl start server serai")

    def inside(self, command):
        return shell(f"nsenter --target {self.init} --all {command}").strip()

    def shut_down(self):
        """What a reboot begins with: every unit is stopped, in order."""
        self.inside("systemctl start --no-block --job-mode=replace-irreversibly shutdown.target")
        until("the shutdown is over", lambda: self.inside("systemctl is-active shutdown.target || true") == "active")

    def power_off(self):
        if self.holder and self.holder.poll() is None:
            os.kill(self.init, signal.SIGKILL)
            self.holder.wait()
        until("the control groups are gone", self.remove_groups)

    def remove_groups(self):
        with contextlib.suppress(OSError):
            for top, _, _ in self.hierarchies:
                for group, _, _ in os.walk(Path(top, self.folder.name), topdown=False):
                    os.rmdir(group)
            return True

    def serai(self, *arguments, text=""):
        environment = {"NOMAD_ADDR": f"http://{ADDRESS}:4646"}
        result = subprocess.run([self.program, *arguments], input=text, capture_output=True, text=True, env=environment)
        assert result.returncode == 0, f"{arguments}: {result.stdout}{result.stderr}"
        return result.stdout

    def get(self, path):
        return json.loads(shell(f"curl --silent --noproxy '*' http://{ADDRESS}:4646/v1/{path}"))

    def run(self, name, group, kind="service"):
        """Starts a job that is never restarted or rescheduled, and returns its allocation's id."""
        once = "restart { attempts = 0 }\nreschedule {\nattempts = 0\nunlimited = false\n}"
        self.serai("job", "run", "-detach", "-", text=f'job "{name}" {{\ntype = "{kind}"\ngroup "g" {{\n{once}\n{group}\n}}\n}}')
        return until(f"{name} is placed", lambda: self.get(f"job/{name}/allocations"))[0]["ID"]

    def status(self, allocation):
        return self.get(f"allocation/{allocation}")["ClientStatus"]

    def lines(self, allocation, path):
        """Of a file below the allocation's `alloc/`."""
        file = self.folder / "serai/alloc" / allocation / "alloc" / path
        return file.read_text().splitlines() if file.exists() else []


@contextlib.contextmanager
def booted_host():
    """Runs the calling script again in a network namespace of its own. Its first argument is the program `serai`."""
    if "IN_TEST_NETWORK" not in os.environ:
        os.execvpe("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv], {**os.environ, "IN_TEST_NETWORK": "1"})
    os.environ["PATH"] += ":/usr/sbin"
    shell(f"ip link set lo up; ip link add eth0 up type veth peer name far; ip link set far up; ip address add {ADDRESS}/24 dev eth0")

    with tempfile.TemporaryDirectory(prefix="serai-host-", dir="/tmp") as folder:
        host = Host(os.path.realpath(sys.argv[1]), Path(folder))
        try:
            host.boot()
            yield host
        except Exception:
            print(shell(f"cd {folder}; tail -n 20 *.log serai/client/*.log serai/alloc/*/alloc/logs/*err* || true"))
            raise
        finally:
            host.power_off()
