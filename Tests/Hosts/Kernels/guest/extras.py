"""What hosts have besides a kernel: NFS, other file systems and firewalls."""
import socket
import time

import agent
import remote
import tour
from agent import run, task
from steps import Failure, eventually, expect, note, require, shell, side_by_side, step

# What `firewall-cmd` would ask, which gives up too soon for an emulated firewalld.
FIREWALLD = "org.fedoraproject.FirewallD1 /org/fedoraproject/FirewallD1 org.fedoraproject.FirewallD1"
# How each starts, reloads and stops, and a free port. firewalld's unit is active before its rules are loaded, so it is polled.
# Without polkit it admits root; with one that is slow to answer, nobody.
FIREWALLS = {
    "ufw": ("ufw --force enable", "ufw reload", "ufw disable", 8081),
    "firewalld": (f"""systemctl mask --now polkit
                      systemctl start firewalld
                      until busctl --timeout=1h get-property {FIREWALLD} state | grep RUNNING; do sleep 3; done
                      chmod +x /usr/bin/firewall-cmd""",
                  f"busctl --timeout=1h call {FIREWALLD} reload",
                  "chmod -x /usr/bin/firewall-cmd; systemctl stop firewalld", 8082),
}


def nfs():
    """The remote machine exports a folder, with root squashed as by default."""
    shell(f"""install -d -m 1777 /srv/export
        echo '/srv/export {remote.NODE}(rw,fsid=0,no_subtree_check)' >/etc/exports
        modprobe --all nfsd nfsv4
        ip netns exec remote sh -ec 'mount -t nfsd nfsd /proc/fs/nfsd; exportfs -a; rpc.mountd -N 3 >/dev/null 2>&1
          rpc.nfsd -N 3 --grace-time 10 --lease-time 10 2'
        mount -t nfs4 {remote.ADDRESS}:/ /srv/nfs""")
    try:
        for driver in ("exec", "docker"):
            tour.host_volume(driver, "nfs", "/srv/export")
        run("beside-nfs", task("exec", "true"))
    finally:
        shell("umount --lazy /srv/nfs")


def hide_xtables():
    shell("printf 'install %s /bin/false\\n' nft_compat ip_tables br_netfilter >/etc/modprobe.d/hidden.conf")


def without_xtables():
    """Tasks on the host's network run, and `doctor` names the package. With the modules back, the tour shows the rest."""
    try:
        run("without-xtables", task("exec", "true"))
        found = [finding for finding in tour.findings() if finding["Check"] == "netfilter"]
        require("kernel-modules-extra" in found[0]["Fix"], f"doctor says {found}")
    finally:
        shell("rm /etc/modprobe.d/hidden.conf; systemctl restart serai")
    agent.await_node()


def expect_traffic():
    """Into and out of an allocation that runs, and its DNS."""
    expect("the page", remote.fetch(tour.WEB_PORT, seconds=10), "web")
    expect("the caller", tour.in_web("timeout 20 wget -qO- remote.test:5000"), remote.NODE)


def expect_closed():
    """Shows that the firewall is in force."""
    with socket.create_server((remote.NODE, 0)) as listener, remote.new_socket() as caller:
        caller.settimeout(3)
        if caller.connect_ex(listener.getsockname()) == 0:
            raise Failure("the firewall lets the remote machine reach any port")


def firewall(name):
    start, reload, stop, port = FIREWALLS[name]
    try:
        for event, command in (("start", start), ("reload", reload)):
            shell(command)
            since = time.monotonic()
            eventually(lambda: expect("the page", remote.fetch(tour.WEB_PORT, seconds=10), "web"))
            note(f"the port answers {time.monotonic() - since:.0f} s after the {event}")
            eventually(expect_traffic)
            expect_closed()
        tour.start_web(name, port)
        eventually(lambda: tour.expect_page(port))
        expect("a neighbour's page", tour.in_web(f"timeout 60 wget -qO- web.service.consul:{tour.WEB_PORT}", name), "web")
        agent.stop(name)
    finally:
        shell(stop)
    eventually(expect_traffic)


def data_directory_on(kind):
    """A new node, on a new file system."""
    agent.stop_all()
    shell(f"""systemctl stop serai 'serai-*.scope'
        truncate -s 4G /srv/{kind}.img
        mkfs.{kind} -q /srv/{kind}.img
        mount -o loop /srv/{kind}.img /var/lib/serai
        rm -f /srv/data/*.out
        systemctl start serai""")
    agent.await_node()
    expect("the file system", shell("stat -f -c %T /var/lib/serai/alloc"), kind)


def run_all():
    side_by_side(nfs, tour.bridge_port)
    # Each of these costs ufw hundreds of processes.
    shell("sed -i s/^IPV6=.*/IPV6=no/ /etc/default/ufw; sed -i s/^LOGLEVEL=.*/LOGLEVEL=off/ /etc/ufw/ufw.conf")
    step(firewall, "ufw")
    step(firewall, "firewalld")
    step(tour.nothing_left)
    for kind in ("xfs", "btrfs"):
        if step(data_directory_on, kind):
            side_by_side((tour.exec_as, "nobody"), (tour.exec_as, "root"), (tour.container_as, "app"),
                         (tour.container_as, "root"), tour.bridge_port)
            step(tour.nothing_left)
