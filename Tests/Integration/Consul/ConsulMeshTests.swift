import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The service mesh with a real Consul as its source, beside Consul's own proxy.
@Suite(
  .enabled(if: RealConsul.isAvailable && NetworkHost.isAvailable, "needs root, `make peers` and bridge networks"),
  .timeLimit(.minutes(10)))
struct ConsulMeshTests {
  /// A Consul on the host's loopback.
  private struct Consul {
    let host: NetworkHost
    let pid: Int32

    init(_ host: NetworkHost, more: String = "") async throws {
      let settings = try host.scratch.write(
        "consul.hcl", "disable_update_check = true\nlog_level = \"WARN\"\n\(more)\n")
      self.host = host
      pid = try host.launch([RealConsul.program, "agent", "-dev", "-bind", "127.0.0.1", "-config-file", settings]).pid
      try await until("Consul has a CA") { (try? await send("GET", "agent/connect/ca/leaf/first")) != nil }
    }

    @discardableResult func send(_ method: String, _ path: String, _ body: String = "") async throws -> String {
      try await host.output(
        "curl -fsS -H 'X-Consul-Token: \(RealConsul.rootToken)' -X \(method) -d '\(body)' 'http://127.0.0.1:8500/v1/\(path)'"
      )
    }

    func waitForInstances(_ count: Int, of service: String) async throws {
      try await until(
        "\(service) has \(count) healthy instances", orSay: { (try? await send("GET", "agent/checks")) ?? "" }
      ) {
        try JSON.decode([JSONValue].self, from: try await send("GET", "health/connect/\(service)?passing")).count
          == count
      }
    }

    func intend(_ action: String, _ source: String, _ destination: String) async throws {
      try await send(
        "POST", "connect/intentions",
        #"{"SourceName":"\#(source)","DestinationName":"\#(destination)","Action":"\#(action)"}"#)
    }
  }

  private static let echo = """
    echo "api $NOMAD_ALLOC_INDEX" >/local/index.html; echo ok >/local/health
    exec /bin/busybox httpd -f -p 127.0.0.1:8080 -h /local
    """

  private static func api(count: Int) -> String {
    shellJob(
      "api", script: echo,
      group: """
        count = \(count)
        network { mode = "bridge" }
        service {
          name = "api"
          port = "8080"
          tags = ["v1"]
          connect {
            sidecar_service {}
          }
          check {
            name = "health"
            expose = true
            type = "http"
            path = "/health"
            interval = "1s"
            timeout = "5s"
          }
        }
        """)
  }

  private static let gateways = """
    job "gateways" {
      group "ingress" {
        network {
          mode = "bridge"
          port "api" { static = 80 }
          port "theirs" { static = 9003 }
          port "outside" { static = 9004 }
        }
        service {
          name = "ingress"
          port = "api"
          connect {
            gateway {
              ingress {
                dynamic "listener" {
                  for_each = { api = 80, theirs = 9003, outside = 9004 }
                  content {
                    port = listener.value
                    protocol = "tcp"
                    service { name = listener.key }
                  }
                }
              }
            }
          }
        }
      }
      group "terminating" {
        network { mode = "bridge" }
        service {
          name = "terminating"
          connect {
            gateway {
              terminating {
                service { name = "outside" }
              }
            }
          }
        }
      }
    }
    """

  @Test func sidecarsAndGatewaysTalkWithConsulsProxyAndOutlastConsulAndTheAgent() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let consul = try await Consul(host)
      let agent = try host.agent(settings: "consul {}")
      try await agent.start()
      try await agent.submit("api", Self.api(count: 2))
      try await agent.submit("gateways", Self.gateways)
      _ = try scratch.write("index.html", "plain")
      try host.launch(["/bin/busybox", "httpd", "-f", "-p", "7000", "-h", scratch.folder])
      try await consul.send(
        "PUT", "agent/service/register", #"{"Name":"outside","Address":"\#(NetworkHost.address)","Port":7000}"#)
      let theirs = [RealConsul.program, "connect", "proxy", "-service"]
      try host.launch(
        theirs + ["theirs", "-service-addr", "127.0.0.1:7000", "-listen", "\(NetworkHost.address):7001", "-register"])
      try host.launch(theirs + ["caller", "-upstream", "api:7002"])

      let node = "http://\(NetworkHost.address)"
      try await consul.waitForInstances(2, of: "api")
      #expect(try await host.answer(node + ":9003") == "plain")
      #expect(try await host.answer(node + ":9004") == "plain")
      #expect(try await host.answer("http://127.0.0.1:7002").hasPrefix("api "))
      func expectTurns() async throws {
        try await until("both instances answer in turn") {
          Set([try await host.fetch(node), try await host.fetch(node)]) == ["api 0\n", "api 1\n"]
        }
      }
      try await expectTurns()
      #expect(try await consul.send("GET", "config/ingress-gateway/ingress").contains("9004"))
      #expect(try await consul.send("GET", "catalog/service/api-sidecar-proxy?tag=v1").contains("connect-proxy"))
      try await until("the agent has the proxies' metrics") {
        try await agent.request(.get, "/v1/metrics").text.contains("nomad.client.proxy.connections")
      }

      try await agent.kill()
      try await expectTurns()
      try await agent.start()
      try await consul.intend("deny", "caller", "api")
      try await until("the next agent has passed the intention on") {
        try await host.fetch("http://127.0.0.1:7002") == nil
      }
      try await until("a sidecar's log says why") {
        var logs = ""
        for allocation in try await agent.allocations(of: "api") {
          logs += try await agent.log(allocation, "connect-proxy-api", "stderr")
        }
        return logs.contains("denies caller => api")
      }

      // Traffic goes on under a new key of the CA.
      let key = try await host.output("openssl ecparam -genkey -name prime256v1 -noout")
      let config: JSONValue = ["PrivateKey": .string(key), "LeafCertTTL": "72h", "IntermediateCertTTL": "8760h"]
      try await consul.send(
        "PUT", "connect/ca/configuration", JSON.text(["Provider": "consul", "Config": config] as JSONValue))
      try await expectTurns()

      kill(consul.pid, SIGKILL)
      let first = try await agent.allocation(of: "api", being: "running")
      try await agent.succeeds("alloc", "restart", first.id, "connect-proxy-api")
      _ = try await agent.allocation(of: "api", "its proxy runs again") {
        $0.tasks["connect-proxy-api"].map { $0.restarts == 1 && $0.state == "running" } == true
      }
      try await expectTurns()
    }
  }

  @Test func tasksThatJoinThemselvesReachConsulThroughSockets() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let folder = scratch.folder
      try await host.output(
        """
        cd \(folder) && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
          -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout key.pem -out cert.pem
        echo grpc >index.html
        """)
      let consul = try await Consul(
        host, more: "ports { https = 8501 }\ncert_file = \"\(folder)/cert.pem\"\nkey_file = \"\(folder)/key.pem\"")
      try host.launch(["/bin/busybox", "httpd", "-f", "-p", "127.0.0.1:7000", "-h", folder])
      let agent = try host.agent(
        settings: """
          consul {
            address = "127.0.0.1:8501"
            ssl = true
            ca_file = "\(folder)/cert.pem"
            grpc_address = "127.0.0.1:7000"
            grpc_ca_file = "\(folder)/cert.pem"
          }
          """)
      try await agent.start()
      let ask =
        "curl -fsS --cacert $CONSUL_CACERT --unix-socket $(echo $CONSUL_HTTP_ADDR | cut -c8-) https://$CONSUL_TLS_SERVER_NAME"
      try await agent.submit(
        "own",
        shellJob(
          "own",
          script:
            "\(ask)/v1/agent/connect/ca/leaf/native | grep -o svc/native; test -S /alloc/tmp/native.sock && echo $CONSUL_HTTP_SSL; exec sleep 600",
          group: """
            network { mode = "bridge" }
            service {
              name = "native"
              port = "8443"
              task = "own"
              connect { native = true }
            }
            service {
              name = "local"
              port = "8081"
              connect {
                sidecar_service {
                  proxy {
                    upstreams {
                      destination_name = "native"
                      local_bind_socket_path = "${NOMAD_ALLOC_DIR}/tmp/native.sock"
                    }
                  }
                }
              }
            }
            service {
              name = "brought"
              port = "8080"
              connect {
                sidecar_service {}
                sidecar_task {
                  driver = "exec"
                  config {
                    command = "/bin/sh"
                    args = ["-c", "cat /secrets/envoy_bootstrap.json; curl -s --unix-socket /alloc/tmp/consul_grpc.sock http://x/ >&2; exec sleep 600"]
                  }
                }
              }
            }
            """))
      let allocation = try await agent.allocation(of: "own", being: "running")
      try await until(
        "the native task has its certificate", orSay: { (try? await agent.log(allocation, "own", "stderr")) ?? "" }
      ) {
        (try? await agent.log(allocation, "own")) == "svc/native\ntrue\n"
      }
      try await consul.waitForInstances(1, of: "native")
      try await until("the proxy has reached grpc_address") {
        try await agent.log(allocation, "connect-proxy-brought", "stderr") == "grpc\n"
      }
      let text = try await agent.log(allocation, "connect-proxy-brought")
      let id = try #require(try JSON.decode(JSONValue.self, from: text)["node"]?["id"]?.stringValue)
      #expect(text.contains("BEGIN CERTIFICATE"))
      try await until("Consul has the proxy under its id") {
        (try? await consul.send("GET", "agent/service/\(id)"))?.contains("connect-proxy") == true
      }
    }
  }
}
