#!/bin/bash
# suites.sh ARGUMENT...: inside a guest of run.sh, adds what only a whole kernel offers, and calls run-tests.py with the arguments.
set -euo pipefail

# The guest has no udev.
chmod 666 /dev/fuse /dev/net/tun
modprobe --all overlay br_netfilter xfs quota_v2 rdma_rxe

# An RDMA adapter in software, on a link that leads nowhere.
ip link add roce up type dummy
rdma link add rxe0 type rxe netdev roce

# Process numbers far from those of a task's own pid namespace, as on a machine that has been up for a while.
echo 20000 >/proc/sys/kernel/ns_last_pid

# As in CI, a test that is skipped fails the run: a guest that lacks a program must not pass.
CI=true SERAI_SOFT_ROCE=1 SERAI_PROJECT_QUOTAS=1 exec Tests/Support/run-tests.py --log /var/log/tests.log --processes 1 --follow "$@"
