/// What `job init -connect` writes.
func exampleMeshJob(hasComments: Bool) -> String {
  let lines = commentedMeshJob.split(separator: "\n", omittingEmptySubsequences: false)
  return lines.filter { hasComments || $0.drop { $0 == " " }.first != "#" }.joined(separator: "\n")
}

private let commentedMeshJob: String = """
  # "caller" asks "greeter" through the service mesh. Try it with:  serai agent -dev-connect
  # To cut the calls:  serai intention create -deny caller greeter
  job "example" {
    group "greeter" {
      count = 2

      # A sidecar needs a network of the allocation's own. No port of the program is mapped to the host.
      network {
        mode = "bridge"
      }

      service {
        name = "greeter"
        # The sidecar passes the calls that it admits to this port.
        port = "8000"

        connect {
          sidecar_service {}
        }
      }

      task "server" {
        driver = "docker"

        config {
          image   = "busybox:1"
          command = "sh"
          args    = ["-c", "cd /local; echo hello from $NOMAD_ALLOC_NAME > index.html; exec httpd -f -p 127.0.0.1:8000"]
        }
      }
    }

    group "caller" {
      network {
        mode = "bridge"
      }

      service {
        name = "caller"

        connect {
          sidecar_service {
            proxy {
              # The sidecar listens on this port and leads to a healthy greeter, over mutual TLS.
              upstreams {
                destination_name = "greeter"
                local_bind_port  = 8080
              }
            }
          }
        }
      }

      task "client" {
        driver = "docker"

        config {
          image   = "busybox:1"
          command = "sh"
          args    = ["-c", "while true; do wget -qO- http://$NOMAD_UPSTREAM_ADDR_greeter; sleep 2; done"]
        }
      }
    }
  }

  """
