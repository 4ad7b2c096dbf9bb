internal import Glibc
package import Linux

/// Creates the files of artifacts, image layers, disks and volumes. Its calls block.
///
/// It runs as root on names that a tenant has chosen, such as a link `a` to `/etc` followed by a file `a/passwd`.
/// Two rules keep it inside the tree. A parent directory is opened beneath the root, without following a link. The entry
/// itself is created by one ordinary name in that parent, and what had the name is removed, never written through.
///
/// Entries may come in any order, and the writer remembers only the directory that it is in. A directory gets its
/// metadata at once. New entries change its time, so the writer restores that whenever it leaves the directory.
package final class TreeWriter {
  /// How the users of the writer differ.
  package struct Rules {
    /// Whether the tree also has files of others. Then a directory neither replaces nor is replaced by anything else,
    /// and the root's time shows the change.
    package var isShared: Bool = false
    /// The owner of new directories for which no entry names one.
    package var directoryOwner: FileMetadata.Owner?
    /// Whether a file loses the extended attributes that its entry lacks, such as an inherited ACL.
    package var removesOtherAttributes: Bool = false
    /// Whether a file may go without an extended attribute after this error.
    package var excusesAttribute: (Errno) -> Bool = { _ in false }

    package init() {}
  }

  /// The directory in which entries are being created.
  private struct Visit {
    let path: TreePath
    let directory: OpenFile
    /// What to restore on leaving.
    var modifiedNanoseconds: Int64?
    var permissions: UInt32?
  }

  package let root: OpenFile
  let rules: Rules
  let isPrivileged: Bool = geteuid() == 0
  private var visit: Visit?

  package init(root: OpenFile, rules: Rules) {
    self.root = root
    self.rules = rules
  }

  // MARK: Entries

  /// Creates a directory, or keeps the one that is there with its entries.
  @discardableResult
  package func makeDirectory(_ path: TreePath, _ metadata: FileMetadata) throws(SystemError) -> OpenFile {
    var directory = root
    if path == .root {
      try finish()
    } else {
      let (parent, name) = try enterParent(of: path)
      if !rules.isShared, let present = try parent.status(of: name), present.kind != .directory {
        try parent.descriptor.remove(name)
      }
      directory = try ensureDirectory(name, in: parent, permissions: S_IRWXU)
    }

    // Without privileges the writer could not get to the entries below otherwise.
    var metadata = metadata
    if !isPrivileged { metadata.permissions |= S_IRUSR | S_IXUSR }
    try apply(metadata, to: directory)
    return directory
  }

  /// Creates an empty file that only its owner can open. The caller writes it, and then calls `apply`.
  package func makeFile(_ path: TreePath) throws(SystemError) -> OpenFile {
    try create(path) { parent, name throws(SystemError) in try parent.open(name, [.readWrite, .create, .exclusive]) }
  }

  /// Opens a regular file to change it in place.
  package func reopenFile(_ path: TreePath) throws(SystemError) -> OpenFile {
    assert(!rules.isShared, "another writer could swap the file after the check")
    let (parent, name) = try enterParent(of: path)
    guard try parent.status(of: name)?.kind == .regular else { throw SystemError("open", "\(path)", .noSuchFile) }
    return try parent.open(name, .readWrite)
  }

  package func makeSymbolicLink(_ path: TreePath, to target: [UInt8], _ metadata: FileMetadata) throws(SystemError) {
    try create(path) { parent, name throws(SystemError) in
      try parent.descriptor.makeSymbolicLink(name, to: TreePath(bytes: target))
      try applyOwnerAndTime(metadata, to: name, in: parent)
    }
  }

  /// Gives an earlier entry another name. If that entry is a symbolic link, the link itself gets the name.
  /// - Parameter otherRoot: of the tree that has `first`, if that is not this one.
  package func makeHardLink(_ path: TreePath, to first: TreePath, in otherRoot: OpenFile? = nil) throws(SystemError) {
    let firstName = try Self.checkedName(of: first)
    let home =
      if let otherRoot { try otherRoot.open(first.parent, .directory) } else { try existingDirectory(first.parent) }
    // tar stores a file that it was given twice as a link to itself.
    if otherRoot == nil, path == first, try home.status(of: firstName) != nil { return }

    try create(path) { parent, name throws(SystemError) in
      try home.call("link", on: firstName) { source, old in
        name.withPath { linkat(source, old, parent.descriptor.number, $0, 0) }
      }
    }
  }

  package func makePipe(_ path: TreePath, _ metadata: FileMetadata) throws(SystemError) {
    // Linux allows these attributes only on files and directories, but archives of other systems have them on any member.
    var metadata = metadata
    metadata.attributes.removeAll { $0.name.starts(with: "user.".utf8) }

    try create(path) { parent, name throws(SystemError) in
      try parent.call("mkfifo", on: name) { mkfifoat($0, $1, S_IRUSR | S_IWUSR) }
      try apply(metadata, to: try parent.open(name, .nonBlocking))
    }
  }

  /// - Parameter type: the type bits of its mode.
  package func makeDevice(_ path: TreePath, type: UInt32, number: UInt64, _ metadata: FileMetadata) throws(SystemError)
  {
    // A device must not be opened, so its mode is set by name.
    assert(!rules.isShared, "another writer could swap the device for a link, which chmod follows")

    try create(path) { parent, name throws(SystemError) in
      try parent.call("mknod", on: name) { mknodat($0, $1, type, dev_t(number)) }
      try applyOwnerAndTime(metadata, to: name, in: parent)
      try parent.call("chmod", on: name) { fchmodat($0, $1, metadata.permissions, 0) }
    }
  }

  /// Removes an entry. What is not there is no error.
  package func remove(_ path: TreePath) throws(SystemError) {
    let (parent, name) = try enterParent(of: path)
    guard rules.isShared else { return try parent.removeTree(name) }

    do throws(SystemError) { try parent.descriptor.remove(name) } catch {
      guard error.errno == .noSuchFile else { throw error }
    }
  }

  /// Gives an entry another name in its directory.
  package func rename(_ path: TreePath, to sibling: TreePath) throws(SystemError) {
    assert(path.parent == sibling.parent)
    let (parent, name) = try enterParent(of: path)
    try parent.descriptor.rename(name, to: try Self.checkedName(of: sibling))
  }

  /// Leaves the current directory. Call it after the last entry.
  package func finish() throws(SystemError) {
    guard let left = visit.take() else { return }
    if let permissions = left.permissions { try left.directory.descriptor.setPermissions(permissions) }
    try setTime(left.modifiedNanoseconds, of: left.directory)
  }

  // MARK: Parent directories

  /// Opens a directory, and creates nothing.
  package func existingDirectory(_ path: TreePath) throws(SystemError) -> OpenFile {
    if let visit, visit.path == path { return visit.directory }
    return try root.open(path, .directory)
  }

  /// Opens a directory, and creates what is missing: an archive need not list its directories.
  package func directory(_ path: TreePath) throws(SystemError) -> OpenFile {
    do throws(SystemError) { return try existingDirectory(path) } catch {
      guard error.errno == .noSuchFile else { throw error }
    }

    var directory = root
    var reached = TreePath.root
    for name in path.names where name != .root {
      if try directory.status(of: name) == nil { try enter(directory, at: reached) }
      directory = try ensureDirectory(name, in: directory, permissions: 0o755)
      reached = reached.appending(name.bytes)
    }

    try finish()
    return directory
  }

  private func ensureDirectory(_ name: TreePath, in parent: OpenFile, permissions: UInt32) throws(SystemError)
    -> OpenFile
  {
    do throws(SystemError) { try parent.call("mkdir", on: name) { mkdirat($0, $1, permissions) } } catch {
      guard error.errno == .fileExists else { throw error }
      return try parent.open(name, .directory)
    }

    let made = try parent.open(name, .directory)
    try setOwner(rules.directoryOwner, of: made)
    return made
  }

  /// Runs a call that fails if the name is taken, and in that case runs it again on the freed name.
  private func create<Value>(_ path: TreePath, by make: (OpenFile, TreePath) throws(SystemError) -> Value)
    throws(SystemError) -> Value
  {
    let (parent, name) = try enterParent(of: path)
    do throws(SystemError) { return try make(parent, name) } catch {
      guard error.errno == .fileExists else { throw error }
    }

    try remove(path)
    return try make(parent, name)
  }

  /// Every change goes through here, so the current directory is never one that the writer has removed.
  private func enterParent(of path: TreePath) throws(SystemError) -> (parent: OpenFile, name: TreePath) {
    let name = try Self.checkedName(of: path)
    let parentPath = path.parent
    let parent = try directory(parentPath)

    if parent !== visit?.directory { try enter(parent, at: parentPath) }
    return (parent, name)
  }

  private func enter(_ directory: OpenFile, at path: TreePath) throws(SystemError) {
    try finish()
    visit = Visit(path: path, directory: directory)
    if rules.isShared, path == .root { return }

    let status = try directory.descriptor.status()
    guard isPrivileged || status.uid == geteuid() else { return }
    visit?.modifiedNanoseconds = status.modifiedNanoseconds

    guard !isPrivileged, status.permissions & S_IWUSR == 0 else { return }
    try directory.descriptor.setPermissions(status.permissions | S_IWUSR)
    visit?.permissions = status.permissions
  }

  private static func checkedName(of path: TreePath) throws(SystemError) -> TreePath {
    let name = path.name
    guard name.isOrdinaryName else { throw SystemError("create", "\(path)", .invalidArgument, advice: "it is no name") }
    return name
  }
}
