internal import Async
internal import Codec
internal import Glibc
internal import Linux
internal import Raft
internal import Replica
internal import State
internal import Storage

/// Snapshots that leave the server, or come back to it, as files of their own.
extension ServerDisk {
  /// Each export holds a few copies of the state's largest record, so callers take turns. Nor must the consensus wait behind them.
  private static let exports: BlockingPool = BlockingPool(named: "server-export", threads: 2)

  /// Writes a saved state beside the snapshots.
  func export(_ order: SnapshotOrder, keys: [Blob], passphrase: [UInt8]?) async throws -> (
    file: TemporaryFile, size: UInt64
  ) {
    let file = TemporaryFile(path(for: "export"))
    let size: UInt64 = try await Self.exports.run {
      try SnapshotFile.save(order, keys: keys, passphrase: passphrase, to: file.path)
    }
    return (file, size)
  }

  /// Reads a snapshot's file.
  /// - Throws: `ServerError` for a file that is none, or not whole; `ServerError` naming what to do.
  func contents(of file: [UInt8], passphrase: [UInt8]?) async throws -> SnapshotFile.Contents {
    try await blocking { [copy = TemporaryFile(path(for: "import"))] in
      // A database is none either: SQLite is not given files that come over the network.
      guard let position = SnapshotFormat.position(inHeader: file) else {
        throw ServerError(.invalid, "this is not a snapshot: `serai operator snapshot save` makes one")
      }
      do throws(SystemError) {
        try Files.replace(copy.path, with: file, permissions: 0o600)
      } catch {
        throw ServerError(
          .unavailable,
          "the leader failed to store the snapshot in \(Files.parent(of: copy.path)) (\(error)): free space there, or "
            + "choose another leader with `serai operator raft transfer-leadership`")
      }

      do {
        return try SnapshotFile.read(SnapshotDescription(position: position, path: copy.path), passphrase: passphrase)
      } catch let error as ServerError {
        throw error
      } catch let error as StorageError where error.reason == .corrupt {
        // It came like that: what the store advises against is a bad disk here.
        throw ServerError(
          .invalid,
          "the snapshot is damaged or incomplete (\(error.detail)): copy it again from where it was saved, "
            + "or use another one")
      } catch {
        throw ServerError(.invalid, "failed to restore the snapshot: \(error)")
      }
    }
  }

  /// Returns the pieces that restore a snapshot at `now`.
  func pieces(of contents: SnapshotFile.Contents, restoredAt now: Timestamp, logFormat: UInt8) async throws -> [[UInt8]]
  {
    try await blocking {
      var encoder = StateEncoder(try contents.state.withIndexAdvanced(to: now).reader, readersFormat: logFormat)
      var pieces: [[UInt8]] = []
      while let piece = encoder.next() { pieces.append(piece) }
      return pieces
    }
  }
}

extension State {
  /// No cluster gets this far, and the indexes after it cannot overflow.
  private static let highestRestorableIndex: UInt64 = 1 << 62

  /// Returns a snapshot's state with its index raised by one for each millisecond of its age.
  ///
  /// Nodes recognize a restore by its index. New servers know nothing of the lost ones, so without this every restore of one
  /// snapshot would get the same index. A node would then miss the second restore, and resume from data that it has handed on.
  fileprivate func withIndexAdvanced(to now: Timestamp) throws -> State {
    guard reader.index < Self.highestRestorableIndex else {
      throw ServerError(.invalid, "the snapshot has the impossible index \(reader.index): use another one")
    }

    // A clock that is behind the snapshot's tells two restores apart just as well.
    let age = (now - reader.time).count.magnitude / Nanoseconds.milliseconds(1).count.magnitude

    var advanced = self
    _ = try advanced.apply(.noOperation, index: reader.index + 1 + age, time: reader.time).get()
    return advanced
  }
}

/// A file that goes with the last who knows of it: a snapshot that was asked for is not always sent, as after HEAD.
final class TemporaryFile: Sendable {
  let path: String

  init(_ path: String) { self.path = path }
  deinit { try? Files.remove(path) }
}
