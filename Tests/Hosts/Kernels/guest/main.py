"""main.py CGROUPS PART...: runs at each boot of a guest. The parts are:

tour       the steps of tour.py
extras     the steps of extras.py
density    the step of density.py
unmapped   overlays are expected to refuse idmapped layers
imitation  Serai is refused what Linux 5.15 lacks
"""
import os
import sys

import density
import extras
import remote
import steps
import tour
from steps import shell, step


def install():
    tour.install(density.SETTINGS if "density" in parts else "")


cgroups, *parts = sys.argv[1:]
tour.maps_layers = "unmapped" not in parts
if "imitation" in parts:
    tour.imitate_linux_5_15()
remote.start()

if os.path.exists("failed"):
    with open("failed") as file:
        steps.failed += file.read().splitlines()
    step(tour.reboot)
    step(tour.nothing_left)
elif step(install):
    if "density" in parts:
        step(density.hundred_containers)
    if "extras" in parts:
        extras.run_all()
    if "tour" in parts:
        tour.before_reboot(cgroups)
        with open("failed", "w") as file:
            file.write("\n".join(steps.failed))
        if steps.failed:
            print(shell("journalctl --no-pager --boot --lines 60 --unit serai", check=False))
        shell("systemctl reboot")
        sys.exit()

if steps.failed:
    print(shell("journalctl --no-pager --boot --lines 60 --unit serai", check=False))
print("GUEST FAILED: " + ", ".join(steps.failed) if steps.failed else "GUEST PASSED")
