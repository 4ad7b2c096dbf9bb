import Codec
import HTTP
import Model
import State
import Testing

@testable import API
@testable import Server

/// An API with ACLs on, a node, and in namespace `prod` the job `payroll` with all that belongs to it and a variable.
struct SecuredAPI {
  let test: TestAPI
  let root: String
  let node: Node
  var state: StateReader { test.server.reader }
  var allocation: StoredAllocation { get throws { try #require(state.allocations.first { _ in true }?.value.value) } }

  /// - Parameter hasACLBlock: false for an agent's default.
  static func with(audit: AuditLog? = nil, hasACLBlock: Bool = true, _ body: (SecuredAPI) async throws -> Void)
    async throws
  {
    let test = try await TestAPI(audit: audit) {
      $0.acl.isEnabled = hasACLBlock
      $0.acl.isOpen = false
      $0.acl.minimumTokenLifetime = .zero
    }
    do {
      try await body(try await SecuredAPI(test))
    } catch {
      Issue.record(error)
    }
    try await test.remove()
  }

  private init(_ test: TestAPI) async throws {
    self.test = test
    root = try #require(try await test.ask(.put, "/v1/acl/bootstrap", vouch: .operator).json["SecretID"]?.stringValue)
    var random = SystemRandomNumberGenerator()
    var registration = NodeRegistration()
    registration.node = try JSON.decode(
      Node.self,
      from: """
        {"Name": "one", "Datacenter": "dc1", "NodePool": "default", "Status": "ready", "SchedulingEligibility": "eligible",
         "Attributes": {"kernel.name": "linux", "driver.exec": "1"}, "Drivers": {"exec": {"Detected": true, "Healthy": true}},
         "NodeResources": {"Cpu": {"CpuShares": 9000}, "Memory": {"MemoryMB": 9000}, "Disk": {"DiskMB": 9000}}}
        """)
    (registration.node.id, registration.node.secretID) = (Identifier(using: &random), Identifier(using: &random))
    node = registration.node
    _ = try await test.server.core.propose(.nodeRegistration(registration))
    for name in ["prod", "dev"] { try await manage(.put, "/v1/namespace/\(name)", "{}") }
    try await manage(.put, "/v1/var/payroll?namespace=prod", #"{"Items": {"key": "hunter2"}}"#)
    try await manage(.put, "/v1/jobs?namespace=prod", job("payroll"))
    _ = await test.server.reader(watching: [.table(.allocations)], deadline: test.server.now + .seconds(120)) {
      !$0.allocations.isEmpty
    }
  }

  func ask(_ method: HTTPMethod, _ target: String, _ body: String = "", as secret: String) async throws -> Answer {
    try await test.ask(method, target, body, headers: ["X-Nomad-Token": secret])
  }

  /// The answer with its body unread.
  func open(_ method: HTTPMethod, _ target: String, _ body: String = "", as secret: String, vouch: Vouch = .nobody)
    async throws -> HTTPResponse
  {
    var request = HTTPRequest(
      method: method, target: try HTTPTarget(parsing: target), headers: ["X-Nomad-Token": secret],
      body: Array(body.utf8))
    request.vouch = vouch
    return await test.api.respond(to: request)
  }

  /// A request with the management token, which must succeed.
  @discardableResult
  func manage(_ method: HTTPMethod, _ target: String, _ body: String = "") async throws -> Answer {
    let answer = try await ask(method, target, body, as: root)
    try #require(answer.status < 300, "\(target): \(answer.text)")
    return answer
  }

  func policy(_ name: String, _ rules: String) async throws {
    try await manage(
      .put, "/v1/acl/policy/\(name)", JSON.text(["Name": .string(name), "Rules": .string(rules)] as JSONValue))
  }

  /// The workload identity of the job `payroll`.
  func identity() async throws -> String {
    var request = NodeSignIdentityRequest()
    (request.nodeID, request.secretID, request.allocationID) = (node.id, node.secretID, try allocation.id)
    (request.selector.task, request.selector.name) = ("main", "default")
    return try await test.server.identities.signIdentity(request).token
  }

  /// A token with one new policy.
  func token(_ name: String, _ rules: String, ttl: String = "") async throws -> (secret: String, accessor: String) {
    try await policy(name, rules)
    let made = try await manage(
      .put, "/v1/acl/token", #"{"Type": "client", "Policies": ["\#(name)"], "ExpirationTTL": "\#(ttl)"}"#
    ).json
    return (try #require(made["SecretID"]?.stringValue), try #require(made["AccessorID"]?.stringValue))
  }
}

/// Rules that grant everything there is in one namespace.
func everything(in namespace: String) -> String {
  let names = Capability.allCases.filter { $0.scope == .namespace && $0 != .readServices }.map { "\"\($0.rawValue)\"" }
  return """
    namespace "\(namespace)" {
      capabilities = [\(names.joined(separator: ", "))]
      variables { path "*" { capabilities = ["read", "write", "destroy"] } }
    }
    """
}
