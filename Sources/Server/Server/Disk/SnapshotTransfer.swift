internal import Glibc
internal import Linux
internal import Raft
internal import Replica
internal import State
internal import Storage

/// Snapshots that leave the server, or come back to it, as files of their own.
extension ServerDisk {
  /// Writes a saved state beside the snapshots.
  func export(_ order: SnapshotOrder, keyRing: SealedKeyRing? = nil) async throws -> (file: TemporaryFile, size: UInt64)
  {
    let file = TemporaryFile(path(for: "export"))
    return (file, try await blocking { try SnapshotFile.save(order, keyRing: keyRing, to: file.path).size })
  }

  /// The state's pieces in a snapshot's file, and its key ring if it has one.
  /// - Throws: `ServerError` for a file that is none, or not whole; `ServerError` naming what to do.
  func pieces(of file: [UInt8]) async throws -> (pieces: [[UInt8]], keyRing: SealedKeyRing?) {
    try await blocking { [copy = TemporaryFile(path(for: "import"))] in
      // A database is none either: SQLite is not given files that come over the network.
      guard let position = SnapshotFormat.position(inHeader: file) else {
        throw ServerError(.invalid, "this is not a snapshot: `serai operator snapshot save` makes one")
      }
      try Files.replace(copy.path, with: file, permissions: 0o600)
      var pieces: [[UInt8]] = []
      var keyRing: SealedKeyRing?
      do {
        var reader = try SnapshotReader(SnapshotDescription(position: position, path: copy.path))
        var decoder = StateDecoder()
        while let chunk = try reader.next() {
          keyRing = SnapshotFile.keyRing(in: chunk) ?? keyRing
          guard !SnapshotFile.isMetadata(chunk) else { continue }
          try decoder.add(chunk)
          pieces.append(chunk)
        }
        _ = try decoder.finish()
      } catch let error as StorageError where error.reason == .corrupt {
        // It came like that: what the store advises against is a bad disk here.
        throw ServerError(
          .invalid,
          "the snapshot is damaged or incomplete (\(error.detail)): copy it again from where it was saved, "
            + "or use another one")
      } catch {
        throw ServerError(.invalid, "failed to restore the snapshot: \(error)")
      }
      return (pieces, keyRing)
    }
  }
}

/// A file that goes with the last who knows of it: a snapshot that was asked for is not always sent, as after HEAD.
final class TemporaryFile: Sendable {
  let path: String

  init(_ path: String) { self.path = path }
  deinit { try? Files.remove(path) }
}
