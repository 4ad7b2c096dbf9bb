internal import Async
internal import Codec
internal import HTTP
internal import Linux
internal import Log
internal import VaultAPI
internal import Workload

/// Revokes the tokens that a stop of the host took with it, as far as Vault allows.
///
/// Tokens are kept only in memory. Their accessors, which open nothing, are kept in one file for each task, whose name begins
/// with the boot id. Revoking by accessor takes another token and a right that Vault's default policy does not give, so it is
/// tried with the tokens that tasks get after the boot.
actor VaultAccessors {
  private struct Entry: Record {
    var cluster: String = ""
    var namespace: String = ""
    var accessors: [String] = []
    /// The tokens' TTL; zero for no limit.
    var lifetime: Nanoseconds = .zero

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Cluster", &cluster)
      v.field(2, "Namespace", &namespace)
      v.field(3, "Accessors", &accessors)
      v.field(4, "Lifetime", &lifetime)
    }
  }

  private let directory: String
  private let boot: String
  private let log: Logger
  /// Those of earlier boots, by path.
  private var lost: [String: Entry]
  /// Cluster, namespace and role of the tokens that may not revoke.
  private var refused: Set<[String]> = []
  /// The attempt that was begun last; they run in turn.
  private var attempt: Task<Void, Never>?
  private var writing: Task<Void, Never>?

  /// Blocks.
  init(directory: String, log: Logger) {
    let boot: String = (try? Proc.bootID()) ?? ""
    var lost: [String: Entry] = [:]
    for file in (try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []
    where !file.name.hasPrefix(boot) {
      let path: String = "\(directory)/\(file.name)"
      if let entry = try? Binary.decode(Entry.self, from: Files.read(path)), !entry.accessors.isEmpty {
        lost[path] = entry
      } else {
        // The next agent tries again.
        try? Files.remove(path)
      }
    }
    (self.directory, self.boot, self.log, self.lost) = (directory, boot, log, lost)
  }

  private func path(of session: VaultSession) -> String {
    "\(directory)/\(boot).\(String(XXHash64.hash(Array(session.name.utf8)), radix: 16))"
  }

  /// Writes the session's accessors down, and begins to revoke lost tokens with its token.
  func note(_ session: VaultSession) {
    let state: VaultSession.State = session.state
    let entry: Entry = Entry(
      cluster: session.client.configuration.name, namespace: session.namespace,
      accessors: [state.accessor, state.previousAccessor].filter { !$0.isEmpty },
      lifetime: state.login.response?.lifetime ?? .zero)
    if !lost.isEmpty {
      attempt = Task { [attempt] in
        await attempt?.value
        await revokeLost(with: session)
      }
    }
    // A batch token has none.
    if entry.accessors.isEmpty { return }
    changeFiles { [directory, path = path(of: session)] () throws(SystemError) in
      try Files.makeDirectories(directory, permissions: 0o700)
      try Files.replace(path, with: Binary.encode(entry), durable: true)
    }
  }

  /// For a session whose tokens are revoked or have expired.
  func forget(_ session: VaultSession) { remove(path(of: session)) }

  /// Forgets the lost tokens as they expire, which is one TTL from now at the latest. Returns when that is done or cancelled.
  func forgetExpired() async {
    let began: ContinuousClock.Instant = .now
    for (path, entry) in lost.sorted(by: { $0.value.lifetime < $1.value.lifetime }) where entry.lifetime > .zero {
      // Vault tells nobody of an expiry, and a lost token cannot be asked about.
      guard await sleep(for: max(.zero, .nanoseconds(entry.lifetime.count) - (.now - began))) else { return }
      remove(path)
    }
  }

  private func remove(_ path: String) {
    lost[path] = nil
    changeFiles { () throws(SystemError) in try Files.remove(path) }
  }

  /// In the background and in order, so that no task waits for the disk.
  private func changeFiles(_ change: @escaping @Sendable () throws(SystemError) -> Void) {
    writing = Task { [writing] in
      await writing?.value
      do throws(SystemError) { try await BlockingPool.node.run(change) } catch {
        log.warn("failed to keep track of a Vault token's accessor, ignoring", ["error": "\(error)"])
      }
    }
  }

  private func revokeLost(with session: VaultSession) async {
    let cluster: String = session.client.configuration.name
    let role: [String] = [cluster, session.namespace, session.role]
    if refused.contains(role) { return }
    for (path, entry) in lost where entry.cluster == cluster && entry.namespace == session.namespace {
      do throws(VaultError) {
        for accessor in entry.accessors { try await session.revoke(accessor: accessor) }
      } catch {
        if error.status == 403, !error.isInvalidToken { refused.insert(role) }
        return log.warn(
          "Vault tokens from before the host's restart stay valid until they expire, unless a task's policy allows revoking them",
          ["cluster": cluster, "role": session.role, "error": "\(error)"])
      }
      remove(path)
    }
  }
}

extension VaultSession {
  fileprivate func revoke(accessor: String) async throws(VaultError) {
    let request: VaultRequest = VaultRequest(
      .put, "auth/token/revoke-accessor", body: ["accessor": .string(accessor)], token: state.token,
      namespace: namespace)
    do throws(VaultError) { try await client.send(request) } catch {
      // Some versions of Vault say so of a token that has expired.
      guard error.description.contains("invalid accessor") else { throw error }
    }
  }
}
