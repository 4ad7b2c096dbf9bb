import Codec
import HTTP
import Linux
import Synchronization
import Testing

/// A Vault development server with an agent that uses it. The agent's requests pass a proxy, which can fail in Vault's place.
final class RealVault: Sendable {
  enum Fault: Sendable, Equatable { case status(Int), slow }

  private final class Proxy: Sendable {
    let state = Mutex<(fault: Fault?, failed: Int)>((nil, 0))
  }

  static let folder = Programs.packageFolder + "/.build/vault/bin"
  static let isAvailable = Files.exists(folder + "/vault")

  let agent: Agent
  let pid: Int32
  let address: String
  private let unsealKey: String
  private let proxy = Proxy()

  init(_ scratch: Scratch, settings: String = "") async throws {
    let host = "127.0.0.1:\(try FreePorts.next())"
    let address = "http://" + host
    self.address = address
    let (pid, log) = try scratch.launch(
      Self.folder + "/vault",
      ["server", "-dev", "-dev-root-token-id=root", "-dev-no-store-token", "-dev-listen-address=\(host)"])
    self.pid = pid
    let server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) {
      [proxy] request in
      let fault = proxy.state.withLock { state in
        if state.fault != nil { state.failed += 1 }
        return state.fault
      }
      if case .status(let code) = fault { return .text(#"{"errors":["injected"]}"#, status: HTTPStatus(code)) }
      while proxy.state.withLock({ $0.fault == .slow }), (try? await Task.sleep(for: .milliseconds(50))) != nil {}
      var headers = HTTPHeaders()
      headers["X-Vault-Token"] = request.headers["X-Vault-Token"]
      let passed = HTTPClientRequest(
        method: request.method, url: address + request.target.raw, headers: headers,
        body: request.body.isEmpty ? nil : request.body)
      guard let response = try? await scratch.http.request(passed), let body = try? await response.bytes() else {
        return .text("no Vault", status: .badGateway)
      }
      return .text(String(decoding: body, as: UTF8.self), status: response.status)
    }
    let listening = try #require(try server.start().first)
    scratch.atEnd { await server.stop(drain: .zero) }
    agent = try Agent(
      scratch, .both,
      settings: "vault {\n enabled = true\n address = \"http://\(listening)\"\n connection_retry_interval = \"1s\"\n}\n"
        + settings)
    try await agent.start()
    unsealKey = try await eventually("Vault has started", orSay: { HostProcess.text(log) }) {
      HostProcess.text(log).split(separator: "\n").first { $0.hasPrefix("Unseal Key: ") }.map {
        String($0.dropFirst(12))
      }
    }
    let outcome = try await setup("-y", "-jwks-url", agent.address + "/.well-known/jwks.json")
    try #require(outcome.code == 0, "\(outcome)")
  }

  /// Runs `serai setup vault`.
  func setup(_ arguments: String...) async throws -> Outcome {
    try await agent.scratch.run(
      try Programs.path("serai"), ["setup", "vault"] + arguments,
      environment: ["VAULT_ADDR": address, "VAULT_TOKEN": "root"])
  }

  func request(_ method: HTTPMethod, _ path: String, _ body: JSONValue? = nil, token: String = "root") async throws -> (
    status: Int, json: JSONValue
  ) {
    let response = try await agent.scratch.http.request(
      HTTPClientRequest(
        method: method, url: "\(address)/v1/\(path)", headers: ["X-Vault-Token": token],
        body: body.map { JSON.encode($0) }))
    return (response.status.rawValue, (try? JSON.decode(JSONValue.self, from: try await response.bytes())) ?? .null)
  }

  @discardableResult func write(_ path: String, _ body: JSONValue) async throws -> JSONValue {
    let (status, json) = try await request(.put, path, body)
    guard status < 300 else { throw Failure("PUT \(path): \(status) \(JSON.text(json))") }
    return json
  }

  /// Makes a role whose tokens may do anything.
  func role(_ name: String, _ lifetime: JSONObject) async throws {
    try await write(
      "sys/policies/acl/all", ["policy": #"path "*" { capabilities = ["create", "read", "update", "list"] }"#])
    var role = lifetime
    (role["role_type"], role["bound_audiences"], role["user_claim"], role["token_policies"]) = (
      "jwt", "vault.io", "sub", "all"
    )
    try await write("auth/jwt-nomad/role/\(name)", .object(role))
  }

  func isValid(_ token: String) async throws -> Bool {
    try await request(.get, "auth/token/lookup-self", token: token).status == 200
  }

  func unseal() async throws { try await write("sys/unseal", ["key": .string(unsealKey)]) }

  /// Nil lets requests through again.
  func fail(with fault: Fault?) { proxy.state.withLock { $0 = (fault, 0) } }

  /// How many requests have met the current fault.
  var failedRequests: Int { proxy.state.withLock { $0.failed } }
}
