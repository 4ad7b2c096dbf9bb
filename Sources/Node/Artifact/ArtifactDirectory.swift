internal import Glibc
internal import Linux

/// A directory of a task that artifacts go to. Tasks of the group may write there at the same time: every path is walked
/// from the directory's descriptor, no link is followed, and what is in the way is replaced, never written through.
final class ArtifactDirectory: Sendable {
  private let root: FileDescriptor
  /// Whom everything made here belongs to; nil for root.
  private let owner: ArtifactOwner?
  /// Whether programs and scripts become executable.
  private let marksPrograms: Bool

  /// Opens `path` below `base`, making what is missing.
  /// - Parameter base: a host directory that no task can replace.
  init(_ path: EntryPath, in base: String, owner: ArtifactOwner?, marksPrograms: Bool = true) throws(ArtifactError) {
    self.owner = owner
    self.marksPrograms = marksPrograms
    do throws(SystemError) {
      root = try Self.directory(path, in: try FileDescriptor.open(base, [.readOnly, .directory, .noFollow]), owner)
    } catch {
      throw ArtifactError(error, "make the destination \"\(path)\"")
    }
  }

  func makeDirectory(_ path: EntryPath, permissions: UInt32, _ what: String) throws(ArtifactError) {
    do throws(SystemError) {
      let made = try Self.directory(path, in: root, owner)
      // The agent must still be able to put files there, and the task to find them.
      try made.setPermissions(permissions | 0o700)
    } catch {
      throw Self.failure(error, "unpack \(what)")
    }
  }

  /// Does nothing if a later entry has taken the directory's place.
  func setTime(ofDirectory path: EntryPath, to modified: timespec) {
    guard let found = try? root.open(beneath: ExactPath(bytes: path.bytes), [.readOnly, .directory, .noFollow]) else {
      return
    }
    futimens(found.number, [modified, modified])
  }

  /// A new empty file for writing; what was there is gone.
  func makeFile(_ path: EntryPath, _ what: String) throws(ArtifactError) -> FileDescriptor {
    do throws(SystemError) {
      let name = ExactPath(bytes: path.name.bytes)
      let parent = try place(path)
      return try parent.open(beneath: name, [.readWrite, .create, .exclusive], permissions: 0o600)
    } catch {
      throw Self.failure(error, "write \(path) of \(what)")
    }
  }

  /// Gives a complete file its mode and owner. A program or script gets the permission to be run by those who may read
  /// it: servers hand out no modes.
  func finish(_ file: borrowing FileDescriptor, permissions: UInt32, modified: timespec? = nil, _ what: String)
    throws(ArtifactError)
  {
    do throws(SystemError) {
      let first = try file.read(upTo: 4, at: 0)
      let isProgram = first.starts(with: [0x7F, 0x45, 0x4C, 0x46]) || first.starts(with: [0x23, 0x21])
      try file.setPermissions(isProgram && marksPrograms ? permissions | (permissions & 0o444) >> 2 : permissions)
      if let owner { try file.setOwner(uid: owner.uid, gid: owner.gid) }
      if let modified, futimens(file.number, [modified, modified]) != 0 {
        throw SystemError("futimens", "fd \(file.number)", Errno(rawValue: errno))
      }
    } catch {
      throw ArtifactError(error, "write \(what)")
    }
  }

  func makeLink(_ path: EntryPath, to target: [UInt8], _ what: String) throws(ArtifactError) {
    do throws(SystemError) {
      let name = ExactPath(bytes: path.name.bytes)
      let parent = try place(path)
      try parent.makeSymbolicLink(name, to: ExactPath(bytes: target))
      guard let owner else { return }
      let number = parent.number
      let failure = name.withPath { fchownat(number, $0, owner.uid, owner.gid, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : errno }
      try parent.close()
      if failure != 0 { throw SystemError("chown", path.description, Errno(rawValue: failure)) }
    } catch {
      throw Self.failure(error, "unpack \(what)")
    }
  }

  /// Copies a file that was made here before. Returns its size.
  func copy(
    _ source: EntryPath, to path: EntryPath, as entry: TreeEntry, limit: Int64, _ what: String
  ) throws(ArtifactError) -> Int64 {
    let target = try makeFile(path, what)
    var copied: Int64 = 0
    do throws(SystemError) {
      let file = try root.open(beneath: ExactPath(bytes: source.bytes), [.readOnly, .noFollow, .nonBlocking])
      guard try file.status().kind == .regular else { throw SystemError("link", source.description, .invalidArgument) }
      while true {
        let bytes = try file.read(upTo: 64 << 10, at: copied)
        if bytes.isEmpty { break }
        copied += Int64(bytes.count)
        if copied > limit {
          throw SystemError("write", path.description, .noSpace, advice: "it is larger than this node takes")
        }
        try target.writeAll(bytes)
      }
    } catch {
      throw Self.failure(error, "unpack \(what)")
    }
    try finish(target, permissions: entry.permissions, modified: entry.modified, what)
    return copied
  }

  func rename(_ old: String, to path: String, _ what: String) throws(ArtifactError) {
    do throws(SystemError) { try root.rename(old, to: path) } catch { throw ArtifactError(error, "write \(what)") }
  }

  func has(_ path: EntryPath) -> Bool {
    !path.isEmpty && (try? root.open(beneath: ExactPath(bytes: path.bytes), [.path, .noFollow]).status()) != nil
  }

  /// Renames a file within its directory, or else removes it.
  func replace(_ path: EntryPath, bySibling new: EntryPath, _ what: String) throws(ArtifactError) {
    do throws(SystemError) {
      try Self.directory(path.directory, in: root, owner).rename(
        ExactPath(bytes: new.name.bytes), to: ExactPath(bytes: path.name.bytes))
    } catch {
      remove(new)
      throw Self.failure(error, "write \(path) of \(what)")
    }
  }

  /// Removes a file of ours; one that is not there is no error.
  func remove(_ path: EntryPath) {
    // What cannot be removed now goes with the allocation's directory.
    _ = try? place(path)
  }

  /// A link or a file where a directory is needed is the artifact's fault, not the host's.
  private static func failure(_ error: SystemError, _ what: String) -> ArtifactError {
    guard error.errno == .notDirectory || error.errno.rawValue == ELOOP else { return ArtifactError(error, what) }
    return ArtifactError(.refused, "\(what): \"\(error.object)\" is a link or a file: nothing is written through it")
  }

  /// The directory that holds `path`, made where missing; nothing is at the path any more.
  private func place(_ path: EntryPath) throws(SystemError) -> FileDescriptor {
    guard let name = path.components.last else { throw SystemError("make", path.description, .invalidArgument) }
    let parent = try Self.directory(path.directory, in: root, owner)
    do throws(SystemError) {
      try parent.remove(ExactPath(bytes: name))
    } catch {
      if error.errno != .noSuchFile { throw error }
    }
    return parent
  }

  /// Opens a directory below another, making what is missing.
  private static func directory(
    _ path: EntryPath, in start: borrowing FileDescriptor, _ owner: ArtifactOwner?
  ) throws(SystemError) -> FileDescriptor {
    var place = try start.open(beneath: ".", [.readOnly, .directory])
    for name in path.components.map({ ExactPath(bytes: $0) }) {
      let isNew = (try? place.status(of: name)) == nil
      place = try place.ensureDirectory(name)
      if isNew, let owner { try place.setOwner(uid: owner.uid, gid: owner.gid) }
    }
    return place
  }
}

/// Whom files belong to.
public struct ArtifactOwner: Equatable, Sendable {
  /// Host user id.
  public var uid: UInt32
  /// Host group id.
  public var gid: UInt32

  /// A user and a group.
  public init(uid: UInt32, gid: UInt32) {
    self.uid = uid
    self.gid = gid
  }
}
