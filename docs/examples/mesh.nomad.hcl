# nginx reaches two echo servers through the service mesh. Only nginx has a port on the host.
# `curl localhost:9002` prints "Hello, nomad 0" and "Hello, nomad 1" in turn.
variable "nginx_image" {
  default = "nginx:1.20"
}

variable "echo_image" {
  default = "hashicorp/http-echo"
}

variable "greeting" {
  default = "Hello"
}

job "http-echo" {
  group "ingress" {
    network {
      mode = "bridge"
      port "http" {
        static = 9002
        to     = 9002
      }
    }

    service {
      name = "http-echo-nginx"
      port = "http"

      connect {
        sidecar_service {
          proxy {
            upstreams {
              destination_name = "http-echo-service"
              local_bind_port  = 8080
            }
          }
        }
      }
    }

    task "nginx" {
      driver = "docker"

      config {
        image   = var.nginx_image
        volumes = ["local/default.conf:/etc/nginx/conf.d/default.conf"]
      }

      template {
        destination = "local/default.conf"
        data        = <<-EOT
          upstream app {
            server {{ env "NOMAD_UPSTREAM_ADDR_http-echo-service" }};
          }
          server {
            listen {{ env "NOMAD_PORT_http" }};
            location / {
              proxy_pass http://app;
            }
          }
        EOT
      }
    }
  }

  group "api" {
    count = 2

    network {
      mode = "bridge"
    }

    service {
      name = "http-echo-service"
      port = "5678"

      connect {
        sidecar_service {}
      }
    }

    task "web" {
      driver = "docker"

      config {
        image = var.echo_image
        args  = ["-text", "${var.greeting}, nomad ${NOMAD_ALLOC_INDEX}"]
      }
    }
  }
}
