#!/bin/bash
# Runs in both guests after cloud-init. The server does what an operator does after logging in.
set -eEuo pipefail
export HOME=/root
cd /root

fail() {
  trap - ERR
  set +e
  tail -n 30 /var/log/cloud-init-output.log
  journalctl --no-pager --lines 40 --unit serai
  echo "GUEST FAILED: $1"
  exit 1
}
trap 'fail "line $LINENO: $BASH_COMMAND"' ERR

await() {
  local deadline=$((SECONDS + 900))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "not within 900 s: $*"
    sleep 3
  done
}
not() { ! "$@"; }
# has TEXT COMMAND...: whether the command succeeds and prints the text.
has() { local output; output=$("${@:2}") && [[ $output == *"$1"* ]]; }

systemctl is-active serai
has "! --uid-owner 0 -j REJECT" iptables -S OUTPUT
[ "$(stat -c %a /etc/serai.d/tls/agent-key.pem)" = 600 ]

if [ -e /etc/profile.d/serai.sh ]; then
  # shellcheck disable=SC1091 # Written by the user data.
  . /etc/profile.d/serai.sh
  await has : nomad operator api /v1/status/leader
  not nomad job status
  not curl -fsS --cacert "$NOMAD_CACERT" "$NOMAD_ADDR/v1/status/leader"
  NOMAD_TOKEN=$(nomad acl bootstrap -t '{{.SecretID}}')
  export NOMAD_TOKEN
  nomad server status
  has alive nomad server status
  has "$(cut -s -d'"' -f2 /etc/serai.d/gossip.hcl)" nomad operator gossip keyring list
  await has ready nomad node status
  nomad node status
  has "= t3.medium" nomad node status -verbose "$(nomad node status -quiet)"
  nomad job init -short
  nomad job run -detach example.nomad.hcl
  await has "hello from example.web[0]" nomad alloc logs -job example
fi
echo "GUEST PASSED"
