internal import Async
public import Codec
internal import Glibc
internal import Linux
internal import Locks
internal import Raft
internal import Replica
internal import State
internal import Storage

/// Snapshots that leave the server, or come back to it, as files of their own.
extension ServerDisk {
  /// Each export holds a few copies of the state's largest record, so callers take turns. Nor must the consensus wait behind them.
  private static let exports: BlockingPool = BlockingPool(named: "server-export", threads: 2)
  /// How long an upload is kept after a piece.
  private static let uploadPatience: Duration = .seconds(600)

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

  /// Adds a piece to the upload that it continues, or begins one. The caller owns the upload until it calls `keep`.
  func receive(_ piece: [UInt8], at place: SnapshotPiecePlace) async throws -> SnapshotUpload {
    var upload: SnapshotUpload
    if place.offset == 0 {
      // A database is none either: SQLite is not given files that come over the network.
      guard let position = SnapshotFormat.position(inHeader: piece) else {
        throw ServerError(.invalid, "this is not a snapshot: `serai operator snapshot save` makes one")
      }
      upload = SnapshotUpload(file: TemporaryFile(path(for: "import")), position: position, next: place)
    } else if let begun = takeUpload(continuedAt: place) {
      upload = begun
    } else {
      throw ServerError(
        .conflict, "the snapshot's upload was interrupted by another upload or a new leader: restore it again")
    }

    try await blocking { [path = upload.file.path] in
      do throws(SystemError) {
        try FileDescriptor.open(path, [.writeOnly, .create, .append], permissions: 0o600).writeAll(piece)
      } catch {
        throw ServerError(
          .unavailable,
          "the leader failed to store the snapshot in \(Files.parent(of: path)) (\(error)): free space there, or "
            + "choose another leader with `serai operator raft transfer-leadership`")
      }
    }
    upload.next.offset += piece.count
    return upload
  }

  /// Keeps an upload for its next piece, in the place of any other, so that abandoned ones cannot fill the disk.
  func keep(_ upload: SnapshotUpload) {
    _ = unfinishedUpload.withLock { exchange(&$0, with: upload) }
    Task { [weak self, next = upload.next] in
      _ = await sleep(for: Self.uploadPatience)
      _ = self?.takeUpload(continuedAt: next)
    }
  }

  private func takeUpload(continuedAt place: SnapshotPiecePlace) -> SnapshotUpload? {
    unfinishedUpload.withLock { $0?.next == place ? $0.take() : nil }
  }

  /// Reads a snapshot's file.
  /// - Throws: `ServerError` for a file that is not whole, naming what to do.
  func contents(of upload: SnapshotUpload, passphrase: [UInt8]?) async throws -> SnapshotFile.Contents {
    try await blocking {
      let description = SnapshotDescription(position: upload.position, path: upload.file.path)
      defer { withExtendedLifetime(upload) {} }
      do {
        return try SnapshotFile.read(description, passphrase: passphrase)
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

/// Where some bytes belong in a snapshot that is sent in pieces, so that no agent holds the whole file in memory.
public struct SnapshotPiecePlace: Sendable, Equatable {
  let upload: Identifier
  var offset: Int

  /// - Parameter upload: chosen by the sender, and the same for all pieces.
  public init(upload: Identifier, offset: Int) {
    self.upload = upload
    self.offset = offset
  }
}

/// What has arrived of a snapshot.
struct SnapshotUpload: Sendable {
  let file: TemporaryFile
  let position: LogPosition
  var next: SnapshotPiecePlace
}

/// A file that goes with the last who knows of it: a snapshot that was asked for is not always sent, as after HEAD.
final class TemporaryFile: Sendable {
  let path: String

  init(_ path: String) { self.path = path }
  deinit { try? Files.remove(path) }
}
