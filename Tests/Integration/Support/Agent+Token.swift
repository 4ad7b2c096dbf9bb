import Linux
import Synchronization
import Testing

/// The test is the operator only of servers that can see its process. For other agents it does what a user does: when it is
/// refused, it makes a token on a server and asks again.
extension Agent {
  /// Whether a text has the refusal of an agent without an `acl` block.
  static func asksForToken(_ text: String) -> Bool { text.contains("Run serai on a server as root") }

  /// The result of `attempt` without a token or, if that is refused, with a management token.
  func withTokenIfAsked<Value>(
    _ attempt: (_ token: String?) async throws -> Value, isRefusal: (Value) -> Bool
  ) async throws -> Value {
    var result = try await attempt(nil)
    guard isRefusal(result) else { return result }

    if let known = managementToken.withLock({ $0 }) {
      result = try await attempt(known)
      // A restore, or a new cluster, ends the token.
      guard isRefusal(result) else { return result }
    }
    guard let token = try await newManagementToken() else { return result }
    managementToken.withLock { $0 = token }
    return try await attempt(token)
  }

  /// A token from a server of this agent's cluster; nil while none has a leader.
  func newManagementToken() async throws -> String? {
    for server in scratch.servers.withLock({ $0 }).filter(isInCluster) where try server.runningPID() != nil {
      let entering = server.host.namespace.map { ["--net=/run/netns/\($0)"] } ?? []
      let create = [try Programs.path("serai"), "acl", "token", "create", "-type", "management", "-t", "{{.SecretID}}"]
      let made = try await scratch.run(
        "/usr/bin/nsenter", entering + ["--"] + create, environment: ["NOMAD_ADDR": server.address])
      if made.code == 0 { return made.output.filter { !$0.isWhitespace } }
    }
    return nil
  }

  private func isInCluster(_ server: Agent) -> Bool {
    switch role {
    case .development, .server, .both: server === self
    case .clientOf(let servers): servers.isEmpty || servers.contains { $0 === server }
    // The port may be that of a relay.
    case .client: true
    }
  }
}
