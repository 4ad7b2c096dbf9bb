internal import Codec
internal import Linux
internal import Log
internal import Model
internal import Replica
internal import State

/// Requests about the whole state.
public struct SnapshotEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let disk: ServerDisk
  let keyring: Keyring
  let variables: VariableEndpoints

  /// A snapshot of the state, for `restore` and `SnapshotTool`.
  public struct SavedSnapshot: Sendable {
    /// Its size in bytes.
    public let size: UInt64
    /// The index of the state in it.
    public let index: UInt64
    let file: TemporaryFile
    let disk: ServerDisk

    /// Hands over the file piece by piece; it is read on other threads.
    public func read(_ take: (_ bytes: [UInt8]) async throws -> Void) async throws {
      var offset: Int64 = 0
      while true {
        let bytes = try await disk.blocking { [file, offset] in
          try FileDescriptor.open(file.path).read(upTo: 1 << 20, at: offset)
        }
        if bytes.isEmpty { return }
        try await take(bytes)
        offset += Int64(bytes.count)
      }
    }
  }

  /// Whether a sealed snapshot has keys that a plain one lacks, those of `variables_key_file`.
  public var sealsOperatorsKeys: Bool { !configuration.namedVariableKeys.isEmpty }

  /// Takes a snapshot of the state as it is durable now.
  ///
  /// It carries the keys that the servers have made, or it could not restore the variables and the cluster's CA. They add little
  /// to what its tokens give. The keys of `variables_key_file` are kept apart on purpose, and go only into a sealed file.
  /// - Parameter passphrase: seals the whole file.
  public func saveSnapshot(passphrase: [UInt8]? = nil) async throws -> SavedSnapshot {
    // Before and after: a key may be removed or added while the state is taken.
    let earlierKeys: [Blob] = allVariableKeys
    let order = try await core.snapshotOrder()
    // Another server may have a key from its operator that has not come here yet.
    _ = await undecryptable(in: order.reader)

    var keys: [Blob] = earlierKeys + allVariableKeys.filter { !earlierKeys.contains($0) }
    if passphrase == nil { keys.removeAll(where: configuration.namedVariableKeys.contains) }
    let exported = try await disk.export(order, keys: keys, passphrase: passphrase)
    return SavedSnapshot(size: exported.size, index: order.reader.index, file: exported.file, disk: disk)
  }

  /// Stores a piece of a snapshot other than its last, which goes to `restoreSnapshot`.
  public func keepSnapshotPiece(_ piece: [UInt8], at place: SnapshotPiecePlace) async throws {
    disk.keep(try await disk.receive(piece, at: place))
  }

  /// Puts the state of a snapshot in the place of the present one, on all servers. Everything that happened since the
  /// snapshot was taken is gone, the restoration's own entries apart.
  /// - Parameters:
  ///   - file: the whole of what `saveSnapshot` sent, or with `place` its last piece.
  ///   - passphrase: opens a sealed snapshot.
  ///   - force: restores it even if no server can decrypt some of it.
  /// - Returns: the index of the state that is in force, and how many of its variables no server that answers can decrypt.
  public func restoreSnapshot(
    _ file: [UInt8], at place: SnapshotPiecePlace? = nil, passphrase: [UInt8]? = nil, force: Bool = false
  ) async throws -> (index: UInt64, unreadableVariables: Int) {
    let place: SnapshotPiecePlace = place ?? SnapshotPiecePlace(upload: .none, offset: 0)
    let (pieces, unreadable) = try await prepare(disk.receive(file, at: place), passphrase: passphrase, force: force)
    let id = Identifier.random()
    do {
      let index = try await restore(pieces, id)
      logger.warn("restored the state from a snapshot", ["index": "\(index)", "bytes": "\(place.offset + file.count)"])
      if unreadable > 0 {
        logger.warn("no reachable server has the encryption key of some variables", ["variables": "\(unreadable)"])
      }
      return (index, unreadable)
    } catch {
      // What has come of it would stay in the state, and in all its snapshots.
      do { if reader.restoration == id { _ = try await core.propose(.restorePiece(RestorePiece())) } } catch {
        logger.warn("failed to drop a partly restored snapshot; the next leader will", ["error": "\(error)"])
      }
      throw error
    }
  }

  private var allVariableKeys: [Blob] { configuration.namedVariableKeys + (keyring.variableKeys?.ring.keys ?? []) }

  /// Adopts a snapshot's keys and checks that all of it can be decrypted. The decoded state is freed when this returns.
  private func prepare(_ file: SnapshotUpload, passphrase: [UInt8]?, force: Bool) async throws -> (
    pieces: [[UInt8]], unreadableVariables: Int
  ) {
    let contents = try await disk.contents(of: file, passphrase: passphrase)
    try await adopt(contents.keys)

    let (count, lacksCA) = await undecryptable(in: contents.state.reader)
    let losses = (count > 0 ? ["\(count) of its variables"] : []) + (lacksCA ? ["the cluster's CA"] : [])
    guard losses.isEmpty || force else {
      let advice: String =
        contents.keyRing == .sealedAlone && passphrase == nil
        ? "Give its passphrase with -passphrase-file"
        : "Add the key to server/variables.key in one server's data directory, or to the file of variables_key_file, "
          + "and restart that server"
      throw ServerError(
        .invalid,
        "the snapshot was not restored, because no server that answers has the key of "
          + "\(losses.joined(separator: " and ")). \(advice). To restore only the rest, add -force")
    }
    return (try await disk.pieces(of: contents, restoredAt: now, logFormat: reader.logFormat), count)
  }

  /// What no server that answers can decrypt in a state.
  private func undecryptable(in state: StateReader) async -> (variables: Int, ca: Bool) {
    func lacksCA() -> Bool { state.clusterCA != nil && (try? CAKeeper.decrypt(state.clusterCA, with: keyring)) == nil }

    if lacksCA() { await keyring.fetchKeys() }
    return (await variables.unreadableVariables(in: state), lacksCA())
  }

  /// Returns when a majority has the keys on disk, so that the restored state never exists without them. They only decrypt.
  private func adopt(_ carried: [Blob]) async throws {
    let keys: [Blob] = carried.filter { !configuration.namedVariableKeys.contains($0) }
    if keys.isEmpty { return }
    guard let variableKeys = keyring.variableKeys else {
      throw ServerError(.unavailable, "this server has no store for encryption keys")
    }
    try await keyring.onDisk { try variableKeys.merge(VariableKeyRing(keys)) }
    try await keyring.shareVariableKeys(variableKeys)
  }

  private func restore(_ pieces: [[UInt8]], _ id: Identifier) async throws -> UInt64 {
    for (number, bytes) in pieces.enumerated() {
      var piece = RestorePiece()
      piece.id = id
      piece.number = number
      piece.bytes = Blob(bytes)
      _ = try await core.propose(.restorePiece(piece))
    }
    return try await core.propose(.restoreEnd(RestoreEnd.with { ($0.id, $0.pieces) = (id, pieces.count) })).reader.index
  }
}
