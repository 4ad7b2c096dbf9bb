internal import Codec
internal import Linux
internal import Log
internal import Replica
internal import State

/// Requests about the whole state.
extension Server {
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
  public func saveSnapshot() async throws -> SavedSnapshot {
    let order = await core.snapshotOrder()
    let exported = try await disk.export(order)
    return SavedSnapshot(size: exported.size, index: order.reader.index, file: exported.file, disk: disk)
  }

  /// Puts the state of a snapshot in the place of the present one, on all servers. Everything that happened since the
  /// snapshot was taken is gone, the restoration's own entries apart.
  /// - Parameter file: the whole of what `saveSnapshot` sent.
  /// - Returns: the index of the state that is in force, and how many of its variables no server that answers can decrypt.
  public func restoreSnapshot(_ file: [UInt8]) async throws -> (index: UInt64, unreadableVariables: Int) {
    let pieces = try await disk.pieces(of: file)
    var random = SystemRandomNumberGenerator()
    let id = Identifier(using: &random)
    do {
      let index = try await restore(pieces, id)
      logger.warn("restored the state from a snapshot", ("index", "\(index)"), ("bytes", "\(file.count)"))
      let unreadable = await unreadableVariables()
      if unreadable > 0 {
        logger.warn("no reachable server has the encryption key of some variables", ("variables", "\(unreadable)"))
      }
      return (index, unreadable)
    } catch {
      // What has come of it would stay in the state, and in all its snapshots.
      if reader.restoration == id { _ = try? await core.propose(.restorePiece(RestorePiece())) }
      throw error
    }
  }

  private func restore(_ pieces: [[UInt8]], _ id: Identifier) async throws -> UInt64 {
    for (number, bytes) in pieces.enumerated() {
      var piece = RestorePiece()
      piece.id = id
      piece.number = number
      piece.bytes = Blob(bytes)
      _ = try await core.propose(.restorePiece(piece))
    }
    var end = RestoreEnd()
    end.id = id
    end.pieces = pieces.count
    return try await core.propose(.restoreEnd(end)).reader.index
  }
}
