internal import Codec
internal import Linux
internal import Log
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

  /// Takes a snapshot of the state as it is durable now.
  /// - Parameter passphrase: adds the keys of variables, sealed by it.
  public func saveSnapshot(passphrase: [UInt8]? = nil) async throws -> SavedSnapshot {
    // Before and after: a key may be removed or added while the state is taken.
    let earlierKeys: [Blob] = allVariableKeys
    let order = try await core.snapshotOrder()
    var sealedKeys: SealedKeyRing?
    if let passphrase {
      // Another server may have a key from its operator that has not come here yet.
      _ = await variables.unreadableVariables()
      let keys: [Blob] = earlierKeys + allVariableKeys.filter { !earlierKeys.contains($0) }
      sealedKeys = try await disk.blocking { try SealedKeyRing(keys, passphrase: passphrase) }
    }
    let exported = try await disk.export(order, keyRing: sealedKeys)
    return SavedSnapshot(size: exported.size, index: order.reader.index, file: exported.file, disk: disk)
  }

  /// Puts the state of a snapshot in the place of the present one, on all servers. Everything that happened since the
  /// snapshot was taken is gone, the restoration's own entries apart.
  /// - Parameters:
  ///   - file: the whole of what `saveSnapshot` sent.
  ///   - passphrase: opens the snapshot's key ring, whose keys are added to the cluster's.
  /// - Returns: the index of the state that is in force, and how many of its variables no server that answers can decrypt.
  public func restoreSnapshot(_ file: [UInt8], passphrase: [UInt8]? = nil) async throws -> (
    index: UInt64, unreadableVariables: Int
  ) {
    let (pieces, sealedKeys) = try await disk.pieces(of: file, restoredAt: now, logFormat: reader.logFormat)
    if let passphrase { try await adopt(sealedKeys, passphrase: passphrase) }
    let id = Identifier.random()
    do {
      let index = try await restore(pieces, id)
      logger.warn("restored the state from a snapshot", ["index": "\(index)", "bytes": "\(file.count)"])
      let unreadable = await variables.unreadableVariables()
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

  /// Returns when a majority has the keys on disk, so that the restored state never exists without them. They only decrypt.
  private func adopt(_ sealedKeys: SealedKeyRing?, passphrase: [UInt8]) async throws {
    guard let sealedKeys else {
      throw ServerError(.invalid, "the snapshot carries no key ring: restore it without a passphrase")
    }
    let known: [Blob] = configuration.namedVariableKeys
    let keys: [Blob] = try await disk.blocking { try sealedKeys.open(passphrase: passphrase) }.filter {
      !known.contains($0)
    }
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
