output "servers" {
  description = "The public addresses of the servers. Debian's SSH user is admin."
  value       = [for name, machine in aws_instance.machine : machine.public_ip if local.machines[name].role == "server"]
}

output "clients" {
  description = "The public addresses of the clients."
  value       = [for name, machine in aws_instance.machine : machine.public_ip if local.machines[name].role == "client"]
}

output "environment" {
  description = "Shell commands that point the command line at the cluster."
  value       = <<-EOT
    export NOMAD_ADDR=https://${aws_instance.machine["server-1"].public_ip}:4646
    export NOMAD_TLS_SERVER_NAME=server.global.nomad
    export NOMAD_CACERT='${abspath(var.certificates)}/nomad-agent-ca.pem'
    export NOMAD_CLIENT_CERT='${abspath(var.certificates)}/global-cli-nomad.pem'
    export NOMAD_CLIENT_KEY='${abspath(var.certificates)}/global-cli-nomad-key.pem'
  EOT
}
