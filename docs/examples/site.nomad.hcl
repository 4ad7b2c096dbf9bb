# A web server whose image and page can change without taking it down: see docs/jobs/updates.md.
variable "image" {
  default = "busybox:latest"
}

job "site" {
  group "web" {
    count = 2

    update {
      max_parallel     = 1
      min_healthy_time = "2s"
      healthy_deadline = "1m"
      auto_revert      = true
    }

    network {
      port "http" {}
    }

    service {
      name     = "site"
      port     = "http"
      provider = "nomad"

      check {
        type     = "http"
        path     = "/"
        interval = "1s"
        timeout  = "2s"
      }
    }

    task "httpd" {
      driver       = "docker"
      kill_timeout = "1s"

      config {
        image        = var.image
        network_mode = "host"
        command      = "busybox"
        args         = ["httpd", "-f", "-p", "${NOMAD_PORT_http}", "-h", "${ROOT}"]
      }

      template {
        destination = "local/site.env"
        env         = true
        splay       = "0s"
        data        = "ROOT={{ with nomadVar \"nomad/jobs/site\" }}{{ .root }}{{ end }}"
      }

      template {
        destination = "local/index.html"
        data        = "Hello\n"
      }

      resources {
        memory = 32
      }
    }
  }
}
