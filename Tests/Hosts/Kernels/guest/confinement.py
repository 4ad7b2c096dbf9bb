"""The steps of guests whose security module is in force during the whole tour."""
import re

import agent
import tour
from agent import expect_facts, run, task
from steps import expect, note, require, shell

PROFILE = """
include <tunables/global>
profile tour /usr/bin/tac {
  include <abstractions/base>
  /usr/bin/tac mr,
  /etc/hostname r,
  deny /etc/passwd r,
}
"""
READS = """
/usr/bin/tac /etc/hostname | sed s/^/allowed=/
/usr/bin/tac /etc/passwd >/dev/null 2>&1; echo denied=$?
"""
READS_IN_IMAGE = """
mkdir -p /usr/bin; rm -f /usr/bin/tac; cp /bin/busybox /usr/bin/tac; touch /etc/passwd
/usr/bin/tac /etc/passwd >/dev/null 2>&1; echo denied=$?
"""
# Denials that do no harm: the agent compares instead of watching, the kernel tries CAP_SYS_ADMIN next, and a task keeps its domain.
HARMLESS = re.compile(r"\{ (watch|checkpoint_restore|nnp_transition nosuid_transition) \}")


def enforce(module):
    """At each boot. Shows that the module refuses something."""
    if module == "selinux":
        expect("the mode", shell("getenforce"), "Enforcing")
        refusal = shell("runcon --type ping_t /bin/true", check=False)
        require("Permission denied" in refusal, f"SELinux lets any program enter a confined domain: {refusal}")
        # As the manual says for Java.
        shell("setsebool allow_execmem on")
    else:
        with open("/etc/apparmor.d/tour", "w") as file:
            file.write(PROFILE)
        shell("systemctl enable apparmor; systemctl reload-or-restart apparmor")
        expect("what a confined program reads", shell("set +e" + READS).split(), ["allowed=guest", "denied=1"])


def selinux():
    """Every path to the programs leads to the type that systemd starts unconfined."""
    paths = "/usr/bin/serai /usr/lib/serai/serai* /usr/lib/serai/cni/*"
    expect("the programs' types", shell(f"stat --dereference --format %C {paths} | cut -d: -f3 | sort -u"), "bin_t")

    processes = [tour.unit("MainPID"), tour.supervisor(), *tour.web_servers().split()]
    expect("the domains", shell(f"ps -o label= -p {','.join(processes)} | cut -d: -f3 | sort -u"), "initrc_t")
    expect_refusal("label=type:container_t", "SELinux")


def apparmor():
    """The host's programs keep their profiles in a task. An image's programs do not get them."""
    expect_facts(run("profile-of-host", task("exec", READS)), allowed="guest", denied="1")
    expect_facts(run("profile-of-image", task("docker", READS_IN_IMAGE)), denied="0")
    run("profile-of-docker", task("docker", "true", config={"security_opt": ["apparmor=docker-default"]}))
    expect_refusal("apparmor=tour", "AppArmor")


def expect_refusal(option, reason):
    """A task that asks to be confined is not left without it."""
    agent.submit("confined", "batch", [task("docker", "true", config={"security_opt": [option]})])
    allocation = agent.ended("confined")
    require(allocation["ClientStatus"] == "failed" and reason in agent.account(allocation), agent.account(allocation))


def denials():
    """Notes what the module has refused in this boot. Serai and its tasks must not need any of it."""
    lines = shell("journalctl --boot --output cat _TRANSPORT=audit _TRANSPORT=kernel").splitlines()
    found = [line for line in lines if re.search(r'avc: +denied|apparmor="DENIED"', line)]
    for line in found:
        note(re.sub(r"^.*(avc: +|apparmor=)| (pid|ino)=\d+", "", line))

    ours = [line for line in found if re.search(r'scontext=\S+:initrc_t|comm="ip6?tables|comm="serai|apparmor=', line)]
    harmful = [line for line in ours if not HARMLESS.search(line)]
    require(not harmful, "\n".join(harmful))


CHECKS = {"selinux": selinux, "apparmor": apparmor}
