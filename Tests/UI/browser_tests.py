#!/usr/bin/env python3
"""Runs the web UI's tests in Chromium against real agents. Other arguments go to unittest, such as `-k canary`."""

import argparse
import os
import subprocess
import sys
import unittest
from pathlib import Path

from harness import BrowserTest, agents, chromium


def settle_addresses() -> None:
    """Chromium drops its requests whenever the host gains or loses an address, so none may change while it runs."""
    # A link gets its link-local address some time after it has come up.
    for link in ["default", "eth0", "peer0"]:
        setting = Path(f"/proc/sys/net/ipv6/conf/{link}/disable_ipv6")
        if setting.exists():
            setting.write_text("1")

    # The agent would make this for its first job with a bridge network.
    subprocess.run(["ip", "link", "add", "nomad", "up", "type", "bridge"], check=True)
    subprocess.run(["ip", "address", "add", "172.26.64.1/20", "dev", "nomad"], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="folder with serai and its supervisor")
    parser.add_argument("--nginx", type=Path, required=True, help="nginx's program")
    parser.add_argument("--oidc-provider", type=Path, required=True, help="the program oidc-provider-mock")
    arguments, rest = parser.parse_known_args()
    if os.geteuid() != 0:
        print("the browser tests need root: skipped")
        sys.exit(1 if os.environ.get("CI") else 0)
    agents.enter_namespaces()
    settle_addresses()
    BrowserTest.programs, BrowserTest.nginx = arguments.programs.resolve(), arguments.nginx.resolve()
    BrowserTest.oidc_provider = arguments.oidc_provider.resolve()
    with chromium() as BrowserTest.browser:
        unittest.main(module=None, argv=[sys.argv[0], "discover", "-v", "-s", str(Path(__file__).parent), *rest])


if __name__ == "__main__":
    main()
