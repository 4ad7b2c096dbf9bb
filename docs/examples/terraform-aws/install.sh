#!/bin/bash
# install-serai BUCKET KEY...: run once by cloud-init. Fetches the package and the given objects with the machine's role, and
# starts the agent. Its output is in /var/log/cloud-init-output.log.
set -euo pipefail
bucket=$1
shift
set -a
# shellcheck disable=SC1091 # Written by cloud-init.
. /etc/default/serai
set +a
metadata=${AWS_EC2_METADATA_SERVICE_ENDPOINT:-http://169.254.169.254}/latest
store=${AWS_ENDPOINT_URL_S3:-${AWS_ENDPOINT_URL:-https://s3.$AWS_REGION.amazonaws.com}}/$bucket

# A new role takes a while to work, and apt may be busy at the first boot.
retry() {
  for _ in $(seq 30); do
    "$@" && return
    sleep 10
  done
  return 1
}

# The role's key as options of curl, which keeps it out of the process list.
credentials() {
  local ask=(curl -fsS --noproxy '*' --max-time 10) roles=$metadata/meta-data/iam/security-credentials token role
  token=$("${ask[@]}" -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' "$metadata/api/token") || return
  ask+=(-H "X-aws-ec2-metadata-token: $token")
  role=$("${ask[@]}" "$roles/") || return
  "${ask[@]}" "$roles/$role" | python3 -c '
import json, sys
print("user = {AccessKeyId}:{SecretAccessKey}\nheader = x-amz-security-token:{Token}".format(**json.load(sys.stdin)))'
}

# fetch KEY FILE
fetch() {
  local options
  options=$(credentials) || return
  curl -fsS --config - --aws-sigv4 "aws:amz:$AWS_REGION:s3" -o "$2" "$store/$1" \
    -H "x-amz-content-sha256: $(sha256sum </dev/null | cut -c1-64)" <<<"$options"
}

retry fetch serai.deb /var/cache/serai.deb
retry apt-get update -q
DEBIAN_FRONTEND=noninteractive retry apt-get install -yq /var/cache/serai.deb
rm /var/cache/serai.deb
ln -sf /usr/bin/serai /usr/local/bin/nomad

install -d /etc/serai.d/tls
install -m 644 /usr/local/share/serai/serai.hcl /etc/serai.d/serai.hcl
for key in "$@"; do
  (umask 077 && retry fetch "$key" "/etc/serai.d/${key#*/}")
done

# On a server, administrators can use the command line. They still need an ACL token.
if [ -e /etc/serai.d/tls/cli.pem ]; then
  chgrp sudo /etc/serai.d/tls/{ca,cli,cli-key}.pem
  chmod 640 /etc/serai.d/tls/{ca,cli,cli-key}.pem
  cat >/etc/profile.d/serai.sh <<END
export NOMAD_ADDR=https://127.0.0.1:4646 NOMAD_CACERT=/etc/serai.d/tls/ca.pem
export NOMAD_CLIENT_CERT=/etc/serai.d/tls/cli.pem NOMAD_CLIENT_KEY=/etc/serai.d/tls/cli-key.pem
END
fi

systemctl daemon-reload
systemctl enable --now serai
