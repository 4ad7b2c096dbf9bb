# Traefik 3 routes to the services of both providers that have the tag traefik.enable=true. It reads them through its Task
# API socket with its workload identity, so it needs no token, policy or certificate. See ../integrate/ingress.md.
variable "program" {
  description = "Traefik's program on the node, in a directory that exec tasks see."
  default     = "/usr/local/bin/traefik"
}

variable "http_port" {
  default = 80
}

variable "https_port" {
  default = 443
}

variable "host_network" {
  description = "The client's host_network on which the ports are published."
  default     = "default"
}

variable "acme_server" {
  description = "The URL of an ACME directory. With it, all routes are HTTPS and HTTP is redirected."
  default     = ""
}

variable "acme_email" {
  description = "The contact of the ACME account."
  default     = ""
}

variable "acme_ca" {
  description = "A PEM file on this machine with the CA of a private ACME server."
  default     = ""
}

locals {
  routing = [
    "--global.checkNewVersion=false",
    "--global.sendAnonymousUsage=false",
    "--log.level=INFO",
    "--entrypoints.web.address=:${var.http_port}",
    "--entrypoints.websecure.address=:${var.https_port}",
    "--entrypoints.websecure.http.middlewares=retry@file",
    "--entrypoints.websecure.http.tls=true",
    "--providers.file.filename=/local/retry.yml",
    "--serversTransport.forwardingTimeouts.dialTimeout=2s",

    # A stopping instance serves for five more seconds. Traefik must have dropped it well before that.
    "--providers.providersThrottleDuration=100ms",
    "--providers.consulcatalog.refreshInterval=1s",
    "--providers.nomad.refreshInterval=1s",

    "--providers.consulcatalog.endpoint.address=unix:///secrets/api.sock",
    "--providers.consulcatalog.exposedByDefault=false",
    "--providers.nomad.endpoint.address=unix:///secrets/api.sock",
    "--providers.nomad.exposedByDefault=false",
  ]

  acme = [
    "--certificatesResolvers.acme.acme.caServer=${var.acme_server}",
    "--certificatesResolvers.acme.acme.email=${var.acme_email}",
    "--certificatesResolvers.acme.acme.httpChallenge.entryPoint=web",
    "--certificatesResolvers.acme.acme.storage=/data/acme.json",
    "--entrypoints.web.http.redirections.entryPoint.to=websecure",
    "--entrypoints.websecure.http.tls.certResolver=acme",
  ]
}

job "traefik" {
  group "traefik" {
    network {
      port "http" {
        static       = var.http_port
        host_network = var.host_network
      }
      port "https" {
        static       = var.https_port
        host_network = var.host_network
      }
    }

    volume "data" {
      type   = "host"
      source = "traefik"
    }

    service {
      name = "traefik"
      port = "http"
      check {
        type     = "tcp"
        interval = "2s"
        timeout  = "2s"
      }
    }

    update {
      min_healthy_time = "3s"
      auto_revert      = true
    }

    task "traefik" {
      driver = "exec"
      config {
        command = var.program
        args = concat(
          local.routing,
          var.acme_server == "" ? ["--entrypoints.web.http.middlewares=retry@file"] : local.acme,
          var.acme_ca == "" ? [] : ["--certificatesResolvers.acme.acme.caCertificates=/local/acme-ca.pem"],
        )
      }
      # Traefik gives open requests ten seconds.
      kill_timeout = "15s"

      # The nomad provider reads NOMAD_TOKEN, and the consulCatalog provider this file.
      identity {
        env  = true
        file = true
      }
      env {
        CONSUL_HTTP_TOKEN_FILE = "/secrets/nomad_token"
      }

      volume_mount {
        volume      = "data"
        destination = "/data"
      }

      # For an instance that has crashed, or has no check and does not listen yet. A request that was sent is not repeated.
      template {
        destination = "local/retry.yml"
        data        = <<-EOH
          http:
            middlewares:
              retry:
                retry:
                  attempts: 20
                  initialInterval: 10ms
        EOH
      }

      dynamic "template" {
        for_each = compact([var.acme_ca])
        content {
          destination = "local/acme-ca.pem"
          data        = file(template.value)
        }
      }

      resources {
        cpu    = 500
        memory = 256
      }
    }
  }
}
