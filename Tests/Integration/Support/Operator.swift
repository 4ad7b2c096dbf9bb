import Codec
import HTTP
import Linux
import Testing

/// Somebody who runs commands against one agent, with a token.
struct Operator: Sendable {
  let agent: Agent
  var token = ""
  var environment: [String: String] = [:]

  /// The holder of the cluster's first token.
  static func bootstrapping(_ agent: Agent) async throws -> Operator {
    let token = try await eventually("ACLs are bootstrapped", orSay: { agent.logText }) {
      try? await agent.request(.post, "/v1/acl/bootstrap").json["SecretID"]?.stringValue
    }
    return Operator(agent: agent, token: token)
  }

  func run(_ arguments: [String]) async throws -> Outcome { try await run(try Programs.path("serai"), arguments) }

  /// Runs a script of bash in the scratch folder, with `serai` in its `PATH`.
  func shell(_ script: String) async throws -> Outcome {
    let path: String = Files.parent(of: try Programs.path("serai")) + ":/usr/bin:/bin"
    return try await run("/bin/bash", ["-e", "-o", "pipefail", "-c", script], more: ["PATH": path])
  }

  private func run(_ program: String, _ arguments: [String], more: [String: String] = [:]) async throws -> Outcome {
    try await agent.withTokenIfAsked { made in
      let own = more.merging(["NOMAD_ADDR": agent.address, "NOMAD_TOKEN": made ?? token]) { $1 }
      return try await agent.scratch.run(program, arguments, environment: environment.merging(own) { $1 })
    } isRefusal: {
      token.isEmpty && Agent.asksForToken($0.errors)
    }
  }

  /// Checks how such a script ends, and a part of its standard error.
  func expect(
    _ script: String, code: Int32 = 0, prints output: String? = nil, says text: String? = nil,
    at location: SourceLocation = #_sourceLocation
  ) async throws {
    let outcome: Outcome = try await shell(script)
    let isSaid: Bool = text.map { outcome.errors.contains($0) } ?? true
    let isAsExpected: Bool = outcome.code == code && outcome.output == output ?? outcome.output && isSaid
    #expect(isAsExpected, "\(script): \(outcome)", sourceLocation: location)
  }

  /// Somebody with these capabilities in the default namespace.
  func granting(_ capabilities: String...) async throws -> Operator {
    let name: String = capabilities.joined(separator: "-")
    let rules: String = try agent.scratch.write(name, "namespace \"default\" { capabilities = \(capabilities) }")
    try await succeeds("acl", "policy", "apply", name, rules)
    return Operator(
      agent: agent,
      token: try await succeeds("acl", "token", "create", "-policy", name, "-t", "{{.SecretID}}").filter {
        !$0.isWhitespace
      })
  }

  /// What a command prints; throws if it fails.
  @discardableResult
  func succeeds(_ arguments: String...) async throws -> String {
    let outcome = try await run(arguments)
    guard outcome.code == 0 else { throw Failure("serai \(arguments.joined(separator: " ")): \(outcome)") }
    return outcome.output
  }

  func request(_ method: HTTPMethod, _ path: String, body: String? = nil) async throws -> Agent.Answer {
    try await agent.request(method, path, body: body, headers: ["X-Nomad-Token": token])
  }
}
