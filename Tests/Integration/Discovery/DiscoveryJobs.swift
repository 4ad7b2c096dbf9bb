import Codec
import HTTP
import Linux
import Testing

let traefik: String = Programs.packageFolder + "/.build/traefik/bin/traefik"
let hasDig: Bool = Files.exists("/usr/bin/dig")
let needsDig: Comment = "asks DNS: needs bind9-dnsutils"

/// A job whose instances serve `<name> <index>` at `/`, and pass their check while `local/ok` exists.
/// - Parameters:
///   - service: more of the `service` block, in HCL; `check`: more of its check.
func discoveredJob(
  _ name: String, count: Int = 1, mode: String = "host", service: String = "", check: String = ""
) -> String {
  shellJob(
    name,
    script: "touch /local/ok\n" + webServerScript(text: "\(name) $NOMAD_ALLOC_INDEX", ports: "$NOMAD_PORT_http"),
    group: """
      count = \(count)
      update {
        min_healthy_time = "100ms"
      }
      \(networkBlock(mode, "port \"http\" {}"))
      service {
        name = "\(name)"
        port = "http"
        \(service)
        check {
          type     = "http"
          path     = "/ok"
          interval = "1s"
          timeout  = "30s"
          \(check)
        }
      }
      """)
}

/// An agent with the catalog's two listeners on ports of its own.
struct CatalogAgent {
  let agent: Agent
  let dnsPort: UInt16
  let apiPort: UInt16

  init(_ scratch: Scratch, _ role: Agent.Role = .both, label: String = "agent", settings: String = "") throws {
    (dnsPort, apiPort) = (try FreePorts.next(), try FreePorts.next())
    agent = try Agent(
      scratch, role, label: label, settings: "ports {\n dns = \(dnsPort)\n consul_api = \(apiPort)\n}\n" + settings)
  }

  /// The sorted lines of `dig +short`.
  func dig(_ arguments: String...) async throws -> [String] {
    try await digInFull(["+short"] + arguments).split(separator: "\n").map(String.init).sorted()
  }

  func digInFull(_ arguments: [String]) async throws -> String {
    try await agent.scratch.run("/usr/bin/dig", ["-r", "@127.0.0.1", "-p", "\(dnsPort)"] + arguments).output
  }

  /// One request to the Consul API.
  func consul(_ path: String, _ method: HTTPMethod = .get, headers: HTTPHeaders = [:]) async throws -> Agent.Answer {
    try await agent.withTokenIfAsked { token in
      var headers: HTTPHeaders = headers
      headers["X-Consul-Token"] = headers["X-Consul-Token"] ?? token
      let response = try await agent.scratch.http.request(
        HTTPClientRequest(
          method: method, url: "http://127.0.0.1:\(apiPort)\(path)", headers: headers, timeout: .seconds(90)))
      return Agent.Answer(status: response.status, headers: response.headers, bytes: try await response.bytes())
    } isRefusal: {
      $0.status == .forbidden && Agent.asksForToken($0.text)
    }
  }

  /// The statuses of a service's checks, by their names.
  func statuses(of service: String) async throws -> [String: String] {
    let checks = try await consul("/v1/health/checks/\(service)").json.arrayValue ?? []
    return Dictionary(checks.map { ($0["Name"]?.stringValue ?? "", $0["Status"]?.stringValue ?? "") }) { one, _ in one }
  }
}
