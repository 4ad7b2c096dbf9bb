internal import FileTrees
internal import Linux

/// A directory of a task that artifacts go to. It decides on owners, modes and errors, and a `TreeWriter` makes the files.
/// Tasks of the group may write there at the same time.
final class ArtifactDirectory {
  private let writer: TreeWriter
  /// Whom everything made here belongs to; nil for root.
  private let owner: FileMetadata.Owner?
  /// Whether programs and scripts become executable.
  private let marksPrograms: Bool

  /// Opens `path` below `base`, making what is missing.
  /// - Parameter base: a host directory that no task can replace.
  init(_ path: EntryPath, in base: String, owner: ArtifactOwner?, marksPrograms: Bool = true) throws(ArtifactError) {
    self.owner = owner.map { ($0.uid, $0.gid) }
    self.marksPrograms = marksPrograms

    var rules = TreeWriter.Rules()
    rules.isShared = true
    rules.directoryOwner = self.owner

    do throws(SystemError) {
      let top = TreeWriter(root: OpenFile(try FileDescriptor.open(base, [.directory, .noFollow])), rules: rules)
      writer = TreeWriter(root: try top.directory(path.inTree), rules: rules)
    } catch {
      throw ArtifactError(error, "make the destination \"\(path)\"")
    }
  }

  func makeDirectory(_ path: EntryPath, as entry: TreeEntry, _ what: String) throws(ArtifactError) {
    // A directory that is already there keeps its owner, and the task must be able to use it.
    let metadata = FileMetadata(
      owner: nil, permissions: entry.permissions | 0o700, modifiedNanoseconds: entry.modifiedNanoseconds)
    _ = try writing(path, what) { () throws(SystemError) in try writer.makeDirectory(path.inTree, metadata) }
  }

  /// A new empty file for writing; what was there is gone.
  func makeFile(_ path: EntryPath, _ what: String) throws(ArtifactError) -> OpenFile {
    try writing(path, what) { () throws(SystemError) in try writer.makeFile(path.inTree) }
  }

  /// Gives a complete file its mode and owner. A program or script gets the permission to be run by those who may read
  /// it: servers hand out no modes.
  func finish(_ file: OpenFile, as entry: TreeEntry, _ what: String) throws(ArtifactError) {
    var metadata = FileMetadata(
      owner: owner, permissions: entry.permissions, modifiedNanoseconds: entry.modifiedNanoseconds)

    try writing(entry.path, what) { () throws(SystemError) in
      let first = try file.descriptor.read(upTo: 4, at: 0)
      let isProgram = first.starts(with: "\u{7F}ELF".utf8) || first.starts(with: "#!".utf8)
      if isProgram, marksPrograms { metadata.permissions |= (entry.permissions & 0o444) >> 2 }
      try writer.apply(metadata, to: file)
    }
  }

  func makeLink(_ path: EntryPath, to target: [UInt8], _ what: String) throws(ArtifactError) {
    let metadata = FileMetadata(owner: owner, permissions: 0o777, modifiedNanoseconds: nil)
    try writing(path, what) { () throws(SystemError) in try writer.makeSymbolicLink(path.inTree, to: target, metadata) }
  }

  /// Opens a file that was made here before, to read it.
  func openFile(_ path: EntryPath, _ what: String) throws(ArtifactError) -> OpenFile {
    try writing(path, what) { () throws(SystemError) in
      let file = try writer.root.open(path.inTree, .nonBlocking)
      guard try file.descriptor.status().kind == .regular else {
        throw SystemError("link", "\(path)", .invalidArgument)
      }
      return file
    }
  }

  func has(_ path: EntryPath) -> Bool { !path.isEmpty && (try? writer.root.open(path.inTree, .path)) != nil }

  /// Renames a file within its directory, or else removes it.
  func replace(_ path: EntryPath, bySibling new: EntryPath, _ what: String) throws(ArtifactError) {
    do throws(ArtifactError) {
      try writing(path, what) { () throws(SystemError) in try writer.rename(new.inTree, to: path.inTree) }
    } catch {
      remove(new)
      throw error
    }
  }

  /// Removes a file of ours; one that is not there is no error.
  func remove(_ path: EntryPath) {
    // What cannot be removed now goes with the allocation's directory.
    try? writer.remove(path.inTree)
  }

  /// Call after the last entry of a tree.
  func finishTree(_ what: String) throws(ArtifactError) {
    do throws(SystemError) { try writer.finish() } catch { throw ArtifactError(error, "unpack \(what)") }
  }

  /// A link or a file where a directory is needed is the artifact's fault, not the host's.
  private func writing<Value>(_ path: EntryPath, _ what: String, _ work: () throws(SystemError) -> Value)
    throws(ArtifactError) -> Value
  {
    do throws(SystemError) { return try work() } catch {
      let step = "write \(path) of \(what)"
      guard error.errno == .notDirectory || error.errno == .tooManyLinks else { throw ArtifactError(error, step) }
      throw ArtifactError(
        .refused, "\(step): a part of \"\(error.object)\" is a link or a file: nothing is written through it")
    }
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
