# The part of run.sh for a cluster from `setup found`.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
install_package() { sed "s|@DATADIR@|/var/lib/serai|" "${0%/*}/../../../debian/common/serai.hcl" >"$1/etc/serai.hcl"; }
for name in s1 s2 s3 s4 w1 w2; do install_package "$name"; done

ssh s1 'serai setup found >/dev/null && systemctl enable --now serai'
for name in s2 s3; do join_machine -server "$name"; done
join_machine -client w1
again ssh s1 'serai operator raft list-peers'
block "Before you begin 2"
start_work

[ -z "$(node_id w2)" ]
block "Add a client 1"
block "Drain a node 1"
again runs_on w2
block "Drain a node 2"
block "Remove a client 1"
again runs_on w1
[ "$(serai node status -t '{{range .}}{{println .Name}}{{end}}' | sort | xargs)" = "s1 s2 s3 w1" ]
again awk 'END { exit NR < 3 }' starts
allocation=$(running) starts=$(cat starts)

# The servers that are added and replaced below need the new key.
block "Rotate the gossip key 1"
block "Add a server 1"
run_on_volume queue s4
block "Remove a server 1"
again has_started queue "s4 w1"
wait_for_voters 3

block "Back up 1"
block "Back up 2"
volume=$(serai volume status -type host -t '{{.ID}}' queue)
block "Restore a volume 1"
has_started restored "s4 w1"
serai var put after backup=lost
lost_nodes=("$(node_id s2)" "$(node_id s3)")
for name in s2 s3; do
  kill -KILL "$(cat /run/machines/$name/serai.pid)"
  again fails test -e "/proc/$(cat /run/machines/$name/serai.pid)/exe"
  rm -r "${name:?}"/data/*
  install_package "$name"
done
block "Recover from a lost quorum 1"
block "Recover from a lost quorum 2"
block "Recover from a lost quorum 3"
again serai alloc exec -i=false "${allocation#* }" /bin/true
task_is_untouched

block "Restore after losing all servers 1"
block "Restore after losing all servers 2"
again serai alloc exec -i=false "${allocation#* }" /bin/true
fails serai var get after
# The snapshot has them, and volumes would wait out their long heartbeat_grace.
for node in "${lost_nodes[@]}"; do serai operator api -X PUT "/v1/node/$node/purge" </dev/null; done
task_is_untouched

rm "${certificate_blocks[@]}"
rmdir blocks
