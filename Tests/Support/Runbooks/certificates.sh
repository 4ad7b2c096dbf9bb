# The part of run.sh for a cluster from `setup cluster`.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
api() { curl -sf --cacert "$NOMAD_CACERT" --cert "$NOMAD_CLIENT_CERT" --key "$NOMAD_CLIENT_KEY" -H "X-Nomad-Token: $NOMAD_TOKEN" "$@"; }
reloads() { cat s[123].log w1.log | grep -c "$1" || true; }
has_reloads() { [ "$(reloads "$1")" = "$2" ]; }
# Every agent takes a write, the client over a connection that it has just made.
all_work() {
  ssh w1 'systemctl stop serai && systemctl start serai'
  again api "https://10.0.0.11:4646/v1/jobs"
  for host in 1 2 3 11; do api -o /dev/null -d '{"Items": {"a": "b"}}' -X PUT "https://10.0.0.$host:4646/v1/var/from-$host"; done
}

# Ten days: the certificates are about to expire, and the CA is not.
serai setup cluster -days 10 -server s1=10.0.0.1,s2=10.0.0.2,s3=10.0.0.3 -client w1=10.0.0.11,s1=10.0.0.1
block "With setup cluster 1"
for name in s1 s2 s3 w1; do start_machine "$name"; done
until NOMAD_TOKEN=$(serai acl bootstrap -t '{{.SecretID}}'); do sleep 0.3; done
export NOMAD_TOKEN
start_work
again test -s starts
allocation=$(running) starts=$(cat starts)

# The server that is added needs the new key.
block "Rotate the gossip key 1"
block "With setup cluster 4"
block "With setup cluster 2"
wait_for_voters 4
grep 10.0.0.4:4647 w1/etc/serai.hcl
block "Remove a server 1"
block "With setup cluster 3"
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
serai var put after backup=lost
block "Restore with setup cluster 1"
block "Restore with setup cluster 2"
again api "https://10.0.0.11:4646/v1/jobs"
fails serai var get after
task_is_untouched

for path in "${certificate_blocks[@]}"; do [ ! -e "$path" ]; done
