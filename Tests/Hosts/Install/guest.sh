#!/bin/bash
# Runs at each boot of the guest: what an operator does with the package, up to a reboot, and then the rest.
set -eEuo pipefail

fail() {
  trap - ERR
  set +e
  echo "GUEST FAILED: $1"
  journalctl --no-pager --boot --lines 60 --unit 'serai*'
  tail /var/lib/serai/client/supervisor.log
  systemd-cgls --no-pager --xattr=no
  systemctl poweroff --force --force
}
trap 'fail "line $LINENO: $BASH_COMMAND"' ERR

step() { echo "== $1 (${SECONDS} s)"; }
await() {
  local deadline=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "not within 180 s: $*"
    sleep 1
  done
}
not() { ! "$@"; }
# has TEXT COMMAND...: whether the command succeeds and prints the text.
has() { local output; output=$("${@:2}") && [[ $output == *"$1"* ]]; }
property() { systemctl show --value --property "$2" "$1"; }
supervisor() { pgrep --oldest --full '^serai-supervisor -runtime /var/lib/serai/'; }
task() { pgrep --oldest --full '^/bin/sh -c .*hello from'; }
scope() { systemctl list-units --plain --no-legend 'serai-*.scope' | cut -d' ' -f1; }
allocations() { serai job allocs -t '{{range .}}{{.ID}} {{.ClientStatus}} {{.TaskStates.server.Restarts}};{{end}}' example; }
state() { echo "$(supervisor) $(task) $(allocations)"; }
unchanged() {
  await has ready serai node status
  [ "$(state)" = "$before" ] || fail "supervisor, task and allocation were '$before' and are '$(state)'"
}
configure_unit() {
  mkdir -p /run/systemd/system/serai.service.d
  printf '[Service]\n%s\n' "$1" >/run/systemd/system/serai.service.d/test.conf
  systemctl daemon-reload
}

before_reboot() {
  step "install"
  dpkg --install first.deb
  not systemctl is-active --quiet serai
  # Emulated on a busy host, the client can take longer to start than its own server waits for it.
  echo 'server { heartbeat_grace = "3m" }' >/etc/serai.d/timeout.hcl
  serai doctor
  systemctl enable --now serai
  # Type=notify: the API answers as soon as systemctl has returned.
  serai agent-info >/dev/null

  step "run the example"
  await has ready serai node status
  serai job init -short
  serai job run -detach example.nomad.hcl
  await has "hello from example.web[0]" serai alloc logs -job example
  await has " running 0;" allocations
  before=$(state)
  [ "$(property "$(scope)" Delegate)" = yes ]
  has "/serai.slice/$(scope)/task/" cat "/proc/$(task)/cgroup"
  not has serai.service cat "/proc/$(task)/cgroup" "/proc/$(supervisor)/cgroup"
  has "ok       leftovers" serai doctor

  step "reload"
  echo 'client { meta { rack = "r7" } }' >/etc/serai.d/meta.hcl
  systemctl reload serai
  await has r7 serai node meta read

  step "restart, with systemd killing all of the unit"
  configure_unit "KillMode=control-group"
  systemctl restart serai
  unchanged

  step "upgrade"
  agent=$(property serai MainPID)
  dpkg --install second.deb
  [ "$(property serai MainPID)" != "$agent" ]
  unchanged
  [ "$(stat --dereference --format %i "/proc/$(supervisor)/exe")" = "$(stat --format %i /usr/libexec/serai/serai-supervisor)" ]

  step "kill the supervisor"
  local old
  old=$(supervisor)
  kill -KILL "$old"
  await not test -e "/proc/$old"
  await supervisor
  await has "/$(scope)/supervisor" cat "/proc/$(supervisor)/cgroup"
  systemctl restart serai
  before="$(supervisor) ${before#* }"
  unchanged

  step "watchdog"
  configure_unit "WatchdogSec=15"
  systemctl restart serai
  agent=$(property serai MainPID)
  local fed
  fed=$(property serai WatchdogTimestampMonotonic)
  await not has "$fed" property serai WatchdogTimestampMonotonic
  kill -STOP "$agent"
  await has 1 property serai NRestarts
  unchanged

  step "reboot"
  allocations | cut -d' ' -f1 >allocation
  systemctl reboot
}

after_reboot() {
  step "the task is back"
  await task
  await has "$(cat allocation) running" allocations

  step "purge"
  before=$(task)
  dpkg --purge serai
  not systemctl is-active --quiet serai
  test -f /var/lib/serai/server/raft.db
  [ "$(task)" = "$before" ]

  step "install again, with mutual TLS and ACLs"
  dpkg --install second.deb
  serai setup cluster
  cp -r --remove-destination serai-cluster/local/. /etc/serai.d/
  echo 'client { cgroup_parent = "work-batch.slice" }' >/etc/serai.d/slice.hcl
  systemctl restart serai
  # shellcheck disable=SC1091 # Written just now.
  . serai-cluster/cli/env.sh
  await has : serai operator api /v1/status/leader
  not serai job status
  NOMAD_TOKEN=$(serai acl bootstrap -t '{{.SecretID}}')
  export NOMAD_TOKEN
  has "$(cat allocation) running" allocations
  [ "$(task)" = "$before" ]

  step "move to another slice"
  serai job stop -detach -purge example
  await not task
  systemctl stop serai "$(scope)"
  systemctl start serai
  await serai job run -detach example.nomad.hcl
  await task
  has "/work.slice/work-batch.slice/$(scope)/task/" cat "/proc/$(task)/cgroup"

  echo "GUEST PASSED"
  systemctl poweroff --force --force
}

if [ -e allocation ]; then after_reboot; else before_reboot; fi
