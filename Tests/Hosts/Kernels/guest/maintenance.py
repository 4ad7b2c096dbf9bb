"""The tour's steps for what administrators do to a host under running tasks: upgrading packages and shutting down."""
import os

import agent
import tour
from agent import run, task
from steps import eventually, expect, require, shell

FOLDER = "/usr/lib/upgraded"
LOOK = f"cd {FOLDER}; echo $(cat /etc/upgraded held; ls only-*; ./program --version | head -n 1 | cut -d' ' -f1)"
LAST_LINE = 20000


def install_package(version, program):
    shell(f"""rm -rf package; mkdir -p package/DEBIAN package/etc package{FOLDER}
        printf '%s\\n' 'Package: upgraded' 'Version: {version}' 'Architecture: all' 'Maintainer: Tests' 'Description: for tests' \
          >package/DEBIAN/control
        echo {version} >package/etc/upgraded
        (cd package{FOLDER}; echo {version} | tee held only-{version}; cp /bin/{program} program)
        dpkg-deb -Znone --build package; dpkg --force-unsafe-io --install package.deb""")


def package_upgrade():
    """A bind shows the new files. With overlays a task keeps its /etc, and the files in /usr that are in use."""
    through_bind, through_overlay = "2 2 only-2 true", "1 1 only-2 sleep"
    # A bind needs idmapped mounts. Where overlays refuse those, only nobody has ids of its own.
    release = tuple(int(part) for part in os.uname().release.split(".")[:2])
    has_bind = {"nobody": release >= (5, 12), "root": tour.maps_layers}
    views = {user: through_bind if bound else through_overlay for user, bound in has_bind.items()}

    install_package(1, "sleep")
    script = f"exec 5<{FOLDER}/held; {FOLDER}/program 1d & while :; do {LOOK}; sleep 3; done"
    agent.submit("upgraded", "service", [task("exec", script, name=user, user=user, KillSignal="SIGKILL") for user in views])
    allocation = agent.running("upgraded")[0]

    def expect_view(user, wanted):
        expect(f"what {user} sees", agent.log(allocation, user).rpartition("\n")[2], wanted)

    for user in views:
        eventually(lambda: expect_view(user, "1 1 only-1 sleep"))
    install_package(2, "true")

    # One look may have been under way.
    looks = {user: len(agent.log(allocation, user).splitlines()) + 2 for user in views}
    for user, view in views.items():
        eventually(lambda: require(len(agent.log(allocation, user).splitlines()) >= looks[user], f"{user} looks again"))
        expect_view(user, view)

    agent.stop("upgraded")
    expect("what a new task sees", agent.log(run("after-upgrade", task("exec", LOOK))), "2 2 only-2 true")


def work_for_shutdown():
    """A batch job whose tasks note their signals, and exit with 0 after more output than a pipe holds."""
    group, mounts = agent.volume("data")

    def graceful(driver, name, **fields):
        script = f"""note() {{ echo {name}-$1 >>/data/notes; }}
            trap 'note wrong-signal' TERM INT
            trap 'note stops; seq {LAST_LINE}; note stopped; exit 0' USR1
            note runs; while :; do sleep 1d & wait $!; done"""
        return task(driver, script, name=name, KillSignal="SIGUSR1", KillTimeout=30 * 10**9, **mounts, **fields)

    shell("install -m 666 /dev/null /srv/data/notes; chmod -t /srv/data")
    sidecar = graceful("exec", "sidecar", Lifecycle={"Hook": "prestart", "Sidecar": True})
    agent.submit("interrupted", "batch", [graceful("docker", "main"), sidecar], **group)
    agent.running("interrupted")
    eventually(lambda: expect("the notes", shell("sort /srv/data/notes").split(), ["main-runs", "sidecar-runs"]))


def orderly_shutdown():
    """After the boot."""
    allocation = agent.ended("interrupted")
    expect("the notes", shell("cat /srv/data/notes").split()[2:], ["main-stops", "main-stopped", "sidecar-stops", "sidecar-stopped"])
    expect("the interrupted work", allocation["ClientStatus"], "failed")
    for name in ("main", "sidecar"):
        expect(f"the number of lines of {name}", len(agent.log(allocation, name).splitlines()), LAST_LINE)
