#!/bin/bash
# Runs the blocks of docs/operate/runbooks.md, which RunbookTests has written into blocks/, and checks what each has done. It must be the
# first process of network, PID and mount namespaces of its own. Machines are network namespaces, which bin/ssh enters.
# run.sh PROGRAMS CGROUP tokens|certificates
# shellcheck disable=SC2016,SC2034,SC2154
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
for name in s1 s2 s3 s4 w1 w2; do
  echo "name = \"$name\" client { cgroup_parent = \"$2/$name\" } plugin \"raw_exec\" { config { enabled = true } }" >"$name/etc/test.hcl"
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
running() { serai job allocs -t '{{range .}}{{if eq .ClientStatus "running"}}{{.NodeName}} {{.ID}}{{end}}{{end}}' "${1:-nap}"; }
runs_on() { [[ $(running "$2") == $1\ * ]]; }
task_is_untouched() {
  [ "$(running)" = "$allocation" ]
  [ "$(cat starts)" = "$starts" ]
  kill -0 "$(tail -1 starts)"
  [ "$(serai var get -item word secret)" = kept ]
  [ "$(running db)" = "$database" ]
  again serai alloc exec -i=false "${database#* }" /bin/true
  # After a restore, a volume is unavailable until the nodes have been heard.
  again has_started db s1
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

start_work() {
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
}
# The blocks that are left for certificates.sh.
certificate_blocks=(blocks/*"setup cluster"* blocks/"Renew the certificates"* blocks/"Replace the CA"*)

block "Before you begin 1"
# shellcheck disable=SC1090
. "${0%/*}/$3.sh"
echo "every runbook has worked, in $SECONDS s"
