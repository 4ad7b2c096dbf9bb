#!/bin/bash
# Runs the blocks of docs/operate/runbooks.md, which RunbookTests has written into blocks/, and checks what each has done. It must be the
# first process of network, PID and mount namespaces of its own. Machines are network namespaces, which bin/ssh enters.
# run.sh PROGRAMS CGROUP
# shellcheck disable=SC2016
set -eEo pipefail
trap 'echo "FAILED in ${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND"' ERR
export PATH=${0%/*}/bin:$1:$PATH MACHINES=$PWD
mount -t tmpfs none /run
mkdir -p /run/netns /run/etc/upper /run/etc/work /var/lib/serai
mount -t tmpfs none /var/lib/serai
mount -t overlay none -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work /etc
mkdir -p /etc/serai.d
ip link set lo up
ip link add lan up type bridge
ip address add 10.0.0.254/24 dev lan
for machine in s1=1 s2=2 s3=3 s4=4 w1=11 w2=12; do
  name=${machine%=*}
  mkdir -p "$name/etc" "$name/data" "/run/machines/$name"
  : >"$name.log"
  ip netns add "$name"
  ip link add "$name" up master lan type veth peer eth0 netns "$name"
  printf 'address add 10.0.0.%s/24 dev eth0\nlink set eth0 up\nlink set lo up\n' "${machine#*=}" | ip -n "$name" -batch -
done
# s1 and s4 are clients too.
for name in w1 w2 s1 s4; do
  echo "client { cgroup_parent = \"$2/$name\" } plugin \"raw_exec\" { config { enabled = true } }" >"$name/etc/test.hcl"
done
# On a loaded host, a client that restarts is not lost.
for name in s1 s2 s3 s4; do echo 'server { heartbeat_grace = "5m" }' >"$name/etc/grace.hcl"; done

block() {
  echo "== $1, at $SECONDS s"
  # shellcheck disable=SC1090
  . "blocks/$1"
  rm "blocks/$1"
}
again() { until "$@" >/dev/null 2>&1; do sleep 0.3; done; }
fails() { if "$@"; then return 1; fi; }
api() { curl -sf --cacert "$NOMAD_CACERT" --cert "$NOMAD_CLIENT_CERT" --key "$NOMAD_CLIENT_KEY" -H "X-Nomad-Token: $NOMAD_TOKEN" "$@"; }
running() { serai job allocs -t '{{range .}}{{if eq .ClientStatus "running"}}{{.NodeName}} {{.ID}}{{end}}{{end}}' "${1:-nap}"; }
runs_on() { [[ $(running "$2") == $1\ * ]]; }
reloads() { cat s[123].log w1.log | grep -c "$1" || true; }
has_reloads() { [ "$(reloads "$1")" = "$2" ]; }
# Every agent takes a write, the client over a connection that it has just made.
all_work() {
  ssh w1 'systemctl stop serai && systemctl start serai'
  again api "https://10.0.0.11:4646/v1/jobs"
  for host in 1 2 3 11; do api -o /dev/null -d '{"Items": {"a": "b"}}' -X PUT "https://10.0.0.$host:4646/v1/var/from-$host"; done
}
task_is_untouched() {
  [ "$(running)" = "$allocation" ]
  [ "$(cat starts)" = "$starts" ]
  kill -0 "$(tail -1 starts)"
  [ "$(serai var get -item word secret)" = kept ]
  [ "$(running db)" = "$database" ]
  again serai alloc exec -i=false "${database#* }" /bin/true
  [ "$(starts_in db)" = s1 ]
}
starts_in() { serai volume export "$1" - | tar -xO ./starts | xargs; }
has_started() { [ "$(starts_in "$1")" = "$2" ]; }
# run_on_volume NAME MACHINE: a job that notes each of its starts in a volume of that name.
run_on_volume() {
  until [ -n "$(node_id "$2")" ]; do sleep 0.3; done
  serai volume create - <<VOLUME
type      = "host"
name      = "$1"
plugin_id = "mkdir"
node_id   = "$(node_id "$2")"
migrate   = true
parameters { uid = "65534" }
VOLUME
  serai job run -detach - <<JOB
job "$1" {
  # The later steps expect a moved volume on w1.
  constraint {
    attribute = "\${node.unique.name}"
    regexp    = "^($2|w1)"
  }
  group "$1" {
    update { min_healthy_time = "100ms" }
    volume "data" {
      type   = "host"
      source = "$1"
    }
    task "$1" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo \${node.unique.name} >>/data/starts; exec sleep 3600"]
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
JOB
  again runs_on "$2" "$1"
  again has_started "$1" "$2"
}

# Ten days: the certificates are about to expire, and the CA is not.
serai setup cluster -days 10 -server s1=10.0.0.1,s2=10.0.0.2,s3=10.0.0.3 -client w1=10.0.0.11,s1=10.0.0.1
block "Before you begin 1"
for name in s1 s2 s3 w1; do start_machine "$name"; done
until NOMAD_TOKEN=$(serai acl bootstrap -t '{{.SecretID}}'); do sleep 0.3; done
export NOMAD_TOKEN
serai operator autopilot set-config -server-stabilization-time=1s
serai var put secret word=kept
cat >nap.hcl <<JOB
job "nap" {
  constraint {
    attribute = "\${node.unique.name}"
    regexp    = "^w"
  }
  group "nap" {
    migrate { min_healthy_time = "100ms" }
    update { min_healthy_time = "100ms" }
    task "nap" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "sh -c 'echo \$PPID' >>$PWD/starts; exec sleep 3600"]
      }
      resources {
        cpu    = 10
        memory = 32
      }
    }
  }
}
JOB
serai job run -detach nap.hcl
again runs_on w1
run_on_volume db s1
database=$(running db)

[ -z "$(node_id w2)" ]
block "Add a client 1"
block "Drain a node 1"
again runs_on w2
block "Drain a node 2"
block "Remove a client 1"
again runs_on w1
[ "$(serai node status -t '{{range .}}{{println .Name}}{{end}}' | sort | xargs)" = "s1 w1" ]
again awk 'END { exit NR < 3 }' starts
allocation=$(running) starts=$(cat starts)

# The servers that are added and replaced below need the new key.
block "Rotate the gossip key 1"
echo 'client { enabled = true }' >s4/etc/with-client.hcl
block "Add a server 1"
grep 10.0.0.4:4647 w1/etc/serai.hcl
run_on_volume queue s4
block "Remove a server 1"
again has_started queue "s4 w1"
wait_for_voters 3
fails grep 10.0.0.4 w1/etc/serai.hcl s1/etc/serai.hcl

# doctor finds its own agent over TLS, and so the certificates of the others. The host may have faults of its own.
ssh w1 'serai doctor' >doctor.txt || true
grep 'configuration.*that of the running agent' doctor.txt
grep 'warning .*global-client-nomad.pem expires in 9 days' doctor.txt
grep 'warning .*in use and expired or expiring.*server s1' doctor.txt
fails grep 'not checked\|http://' doctor.txt
ssh w1 'NOMAD_TOKEN= serai doctor' >doctor.txt || true
grep 'note .*those of the other agents were not checked' doctor.txt
# It does not take the first server for this host's agent.
serai doctor >doctor.txt || true
fails grep 'that of the running agent\|global-server-nomad' doctor.txt
grep 'warning .*global-cli-nomad.pem expires in 9 days' doctor.txt
# A client tells the server that answers of the caller's certificate.
serai tls status -address https://10.0.0.11:4646 -t '{{range .}}{{if .Expiring}}{{.Kind}}:{{.Name}} {{end}}{{end}}' >status.txt || [ $? = 2 ]
[ "$(xargs -n1 <status.txt | sort | xargs)" = "cli:cli.global.nomad client:w1 server:s1 server:s2 server:s3" ]
[ "$(reloads 'certificate was replaced')" = 0 ]
block "Renew the certificates 1"
again has_reloads 'certificate was replaced' 4
task_is_untouched

cp -r serai-cluster/cli old-cli
# No step goes on before the agents have the files of the last.
serai tls ca replace trust
fails serai tls ca replace reissue 2>refusal.txt
grep 'w1: it does not trust the new CA' refusal.txt
block "Replace the CA 1"
again has_reloads 'trusted CAs have changed' 4
serai tls ca replace reissue
fails serai tls ca replace drop 2>refusal.txt
grep 's3: its certificate is not from the new CA' refusal.txt
# Only the client has a new certificate.
cp serai-cluster/w1/tls/* w1/etc/tls
all_work
has_two_authorities() { { serai tls status 2>&1 || true; } | grep 'Nomad Agent CA .*: w1$'; }
again has_two_authorities
block "Replace the CA 2"
again has_reloads 'certificate was replaced' 7
old_cli() { NOMAD_CLIENT_CERT=old-cli/global-cli-nomad.pem NOMAD_CLIENT_KEY=old-cli/global-cli-nomad-key.pem serai node status; }
old_cli
trust_both() { [ "$(serai tls status 2>&1 | sed -n 's/.*more than one CA: //p' | grep -o '[sw][0-9]' | sort | xargs)" = "$1" ]; }
again trust_both "s1 s2 s3 w1"
block "Replace the CA 3"
again has_reloads 'trusted CAs have changed' 8
no_note() { local said && said=$(serai tls status 2>&1) && [[ $said != *"more than one CA"* ]]; }
again no_note
fails old_cli 2>refusal.txt
grep "the CLI's certificate .* is not trusted by the agent" refusal.txt
all_work
task_is_untouched
fails grep 'over a certificate' s[123].log w1.log

block "Back up 1"
block "Back up 2"
# shellcheck disable=SC2034
volume=$(serai volume status -type host -t '{{.ID}}' queue)
block "Restore a volume 1"
has_started restored "s4 w1"
serai var put after backup=lost
for name in s2 s3; do
  kill -KILL "$(cat /run/machines/$name/serai.pid)"
  again fails test -e "/proc/$(cat /run/machines/$name/serai.pid)/exe"
  rm -r "${name:?}"/data/* "${name:?}"/etc/{tls,serai.hcl}
done
block "Recover from a lost quorum 1"
block "Recover from a lost quorum 2"
block "Recover from a lost quorum 3"
again api "https://10.0.0.11:4646/v1/jobs"
task_is_untouched

block "Restore after losing all servers 1"
block "Restore after losing all servers 2"
again api "https://10.0.0.11:4646/v1/jobs"
fails serai var get after
task_is_untouched

rmdir blocks
echo "every runbook has worked, in $SECONDS s"
