"""main.py CGROUPS PART...: runs at each boot of a guest. The parts are:

tour       the steps of tour.py
extras     the steps of extras.py
density    the step of density.py
selinux    the tour has the steps of confinement.py for SELinux
apparmor   the same for AppArmor
xtables    the agent first starts without the kernel's modules for iptables, as on RHEL 10's cloud images
unmapped   overlays are expected to refuse idmapped layers
imitation  Serai is refused what Linux 5.15 lacks
"""
import os
import sys

import confinement
import density
import extras
import maintenance
import remote
import steps
import tour
from steps import shell, step


def install():
    if "xtables" in parts:
        extras.hide_xtables()
    tour.install(density.SETTINGS if "density" in parts else "")


cgroups, *parts = sys.argv[1:]
tour.maps_layers = "unmapped" not in parts
if "imitation" in parts:
    tour.imitate_linux_5_15()
remote.start()
module = next((part for part in parts if part in confinement.CHECKS), None)
if module:
    step(confinement.enforce, module)

if os.path.exists("failed"):
    with open("failed") as file:
        steps.failed += file.read().splitlines()
    step(tour.reboot)
    step(maintenance.orderly_shutdown)
    step(tour.nothing_left)
    if module:
        step(confinement.denials)
elif step(install):
    if "xtables" in parts:
        step(extras.without_xtables)
    if "density" in parts:
        step(density.hundred_containers)
    if "extras" in parts:
        extras.run_all()
    if "tour" in parts:
        tour.before_reboot(cgroups)
        step(maintenance.package_upgrade)
        step(maintenance.work_for_shutdown)
        if module:
            step(confinement.CHECKS[module])
            step(confinement.denials)
        with open("failed", "w") as file:
            file.write("\n".join(steps.failed))
        if steps.failed:
            print(shell("journalctl --no-pager --boot --lines 60 --unit serai", check=False))
        shell("systemctl reboot")
        sys.exit()

if steps.failed:
    print(shell("journalctl --no-pager --boot --lines 60 --unit serai", check=False))
print("GUEST FAILED: " + ", ".join(steps.failed) if steps.failed else "GUEST PASSED")
