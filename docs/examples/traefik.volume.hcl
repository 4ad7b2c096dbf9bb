# Holds the ACME account and certificates of traefik.nomad.hcl, and keeps the job on one node. Choose that with `node_id`.
type      = "host"
name      = "traefik"
plugin_id = "mkdir"

parameters {
  uid = "65534" # nobody, as whom the task runs
}
