internal import Codec
internal import Model
internal import Raft
internal import Transport

/// The keys that encrypt variables and other secrets, and how servers come to have the same ones.
struct Keyring: Subsystem {
  let base: ServerBase
  let variableKeys: VariableKeys?
  let disk: ServerDisk

  static let keyExchangeTimeout = Duration.seconds(2)

  /// What variables are encrypted with.
  /// - Throws: `.unavailable` while no majority of the servers can keep a key.
  func variableCipher() async throws(ServerError) -> VariableCipher {
    if let named = configuration.variableCipher { return named }
    guard let variableKeys else { throw ServerError(.unavailable, "this server has no key to encrypt variables with") }
    while true {
      if let shared = variableKeys.sealing { return shared }
      // Another key that comes in the same moment is to be shared, too.
      try await shareVariableKeys(variableKeys)
    }
  }

  /// All that decrypt: the operator's keys, then the cluster's own.
  var openingCiphers: [VariableCipher] { [configuration.variableCipher, variableKeys?.opening].compactMap { $0 } }

  /// Asks all other members for keys that this server lacks.
  func fetchKeys() async {
    guard let variableKeys else { return }
    for peer in raftStatus.peers where peer.id != id { _ = await exchangeKeys(variableKeys, with: peer.id) }
  }

  private var votingServers: Set<Identifier> { Set(raftStatus.peers.filter(\.isVoter).map(\.id)) }

  /// Asks the other members for their keys until a majority has the same ones; makes the first where nobody has any.
  func shareVariableKeys(_ variableKeys: VariableKeys) async throws(ServerError) {
    while true {
      let voters = votingServers
      guard !voters.isEmpty else { throw ServerError(.notLeader, raftStatus.withoutLeader) }
      let known = variableKeys.ring
      let answering = await withTaskGroup(of: Identifier?.self) { group in
        for voter in voters where voter != id {
          group.addTask { await self.exchangeKeys(variableKeys, with: voter) ? voter : nil }
        }
        var answering = voters.contains(id) ? 1 : 0
        while 2 * answering <= voters.count, let answer = await group.next() { answering += answer == nil ? 0 : 1 }
        // Whoever is silent is not waited for.
        group.cancelAll()
        return answering
      }
      guard 2 * answering > voters.count else {
        throw ServerError(
          .unavailable,
          "failed to set up variable encryption: a majority of the servers must store the key, but only "
            + "\(answering) of \(voters.count) answered")
      }
      if known.keys.isEmpty {
        let now = now.nanoseconds
        try await onDisk { try variableKeys.makeFirst(at: now) }
      } else if votingServers == voters, variableKeys.noteShared(known) {
        return
      }
    }
  }

  /// As leader: members that are new, or were away, get the keys before anybody asks for a variable there, and before they
  /// get a vote.
  func spreadVariableKeys() async {
    guard let variableKeys else { return }
    // The first is made before anybody needs it: by then the disk may have room in the log's files only. Whoever writes a
    // variable is told if it can't be.
    if variableKeys.opening == nil { _ = try? await variableCipher() }
    for peer in raftStatus.peers where peer.id != id && !variableKeys.isHeld(by: ServerID(peer.id)) {
      guard links.pool.contains(where: { $0.id == peer.id && $0.status == .alive }) else { continue }
      _ = await exchangeKeys(variableKeys, with: peer.id)
    }
  }

  /// Answers another server's keys with all that there are.
  func answerKeys(_ theirs: VariableKeyRing) async throws(ServerError) -> VariableKeyRing {
    guard let variableKeys else {
      throw ServerError(.unavailable, "this server has no store for variable encryption keys")
    }
    try await take(theirs, variableKeys)
    return variableKeys.ring
  }

  /// Both have all keys of both afterwards. False when the other one can't be asked.
  func exchangeKeys(_ variableKeys: VariableKeys, with peer: Identifier) async -> Bool {
    do {
      let connection = try await links.connection(to: ServerID(peer))
      let ours = variableKeys.ring
      let bytes = try await connection.call(
        method: ServerRPC.variableKeys, body: Binary.encode(ours), timeout: Self.keyExchangeTimeout)
      try await take(try Binary.decode(VariableKeyRing.self, from: bytes), variableKeys)
      variableKeys.note(ours, heldBy: ServerID(peer))
      return true
    } catch {
      return false
    }
  }

  private func take(_ theirs: VariableKeyRing, _ variableKeys: VariableKeys) async throws(ServerError) {
    var all = variableKeys.ring
    let known = all
    all.merge(theirs)
    // Nearly always there is nothing to write.
    if all != known { try await onDisk { try variableKeys.merge(theirs) } }
  }

  /// Changes the file of the keys.
  func onDisk<Value: Sendable>(
    _ write: @escaping @Sendable () throws -> Value
  ) async throws(ServerError) -> Value {
    do {
      return try await disk.blocking(write)
    } catch {
      throw ServerError(.unavailable, "failed to store the variable encryption key: \(error)")
    }
  }
}
