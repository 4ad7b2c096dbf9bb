public import Codec
public import Model
internal import Raft
internal import Replica
internal import State
internal import Storage

/// Looks into saved states, and into the snapshots in a data directory, without a server.
public enum SnapshotTool {
  /// Reads a file from end to end, with all its checksums.
  /// - Throws: `ServerError` saying what is wrong with it.
  public static func inspect(_ path: String, passphrase: [UInt8]? = nil) throws(ServerError) -> SnapshotInspection {
    try read(path) { description in
      let contents = try SnapshotFile.read(description, passphrase: passphrase)
      let (size, checksum) = try SnapshotSource(path).measure()
      let state = contents.state.reader
      return SnapshotInspection(
        index: description.position.index, term: description.position.term, size: size, checksum: checksum,
        version: SnapshotFormat.version, stateIndex: state.index,
        counts: state.rowCounts,
        members: contents.membership?.membership.members.map { MemberAddress($0.address).address } ?? [],
        keyRing: contents.keyRing)
    }
  }

  /// Up to `count` bytes of a file as `restoreSnapshot` takes it.
  /// - Throws: `ServerError` saying what is wrong with it.
  public static func bytes(of path: String, from offset: UInt64, count: Int) throws(ServerError) -> [UInt8] {
    try read(path) { _ in
      var source = try SnapshotSource(path, from: offset)
      return try source.read(count)
    }
  }

  /// The records of a snapshot as JSON, without secrets. Of variables only the paths are shown.
  /// - Parameter isWanted: selects records; nil for all.
  /// - Throws: `ServerError` saying what is wrong with the file.
  public static func state(_ path: String, passphrase: [UInt8]? = nil, where isWanted: ((any Record) -> Bool)? = nil)
    throws(ServerError)
    -> JSONValue
  {
    try read(path) { description in
      .object(try SnapshotFile.read(description, passphrase: passphrase).state.reader.printed(where: isWanted))
    }
  }

  /// Puts the same snapshot without its secrets (`StateReader.withoutSecrets`) and without key ring or seal in the place of a
  /// file, whole or not at all.
  /// - Throws: `ServerError` saying what is wrong with the file, which then is as it was.
  public static func redact(_ path: String, passphrase: [UInt8]? = nil) throws(ServerError) {
    try read(path) { description in
      let contents = try SnapshotFile.read(description, passphrase: passphrase)
      _ = try SnapshotFile.save(
        SnapshotOrder(
          position: Position(description.position), reader: contents.state.reader.withoutSecrets(),
          membership: contents.membership?.membership ?? .none, membershipIndex: contents.membership?.index ?? 0),
        to: path)
    }
  }

  private static func read<Value>(
    _ path: String, _ body: (SnapshotDescription) throws -> Value
  ) throws(ServerError) -> Value {
    do {
      var source = try SnapshotSource(path)
      guard let position = SnapshotFormat.position(inHeader: try source.read(SnapshotFormat.headerBytes)) else {
        throw ServerError(.invalid, "\(path) is not a snapshot: `serai operator snapshot save` makes one")
      }
      return try body(SnapshotDescription(position: position, path: path))
    } catch let error as ServerError {
      throw error
    } catch let error as StorageError where error.reason == .corrupt {
      throw ServerError(
        .invalid,
        "\(path) is damaged or incomplete (\(error.detail)): copy it again from where it was saved, or use "
          + "another one")
    } catch let error as StorageError where error.reason == .foreign {
      // What these errors advise is about a server's own files.
      throw ServerError(
        .invalid, "\(path) is not a snapshot that this version can read (\(error.detail)): use the serai that saved it")
    } catch let error as StorageError where error.reason == .inaccessible {
      throw ServerError(
        .invalid,
        "\(error.operation) \(error.path) failed: \(error.code) (\(error.detail)): check its name and permissions")
    } catch {
      throw ServerError(.invalid, "\(path) can't be read: \(error)")
    }
  }
}
