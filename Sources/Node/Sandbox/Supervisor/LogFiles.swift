internal import Isolation
public import Linux

/// The supervisor's files in a log directory, where tasks may keep files of their own.
///
/// The directory is sticky, and the supervisor's files belong to an id that no user namespace of a task maps: not even a
/// task's root can change, rename or remove them. The owner also tells them from files that a task has given such a name.
public enum LogFiles {
  /// The user and group id of the supervisor's log files.
  public static let owner: UInt32 = UserNamespace.reservedID

  /// Marks a directory whose logs all have `owner`, and each log file: a container with the host's ids may give
  /// those to its user. Only the host's root can change a `trusted` attribute.
  private static let marker: String = "trusted.serai.logs"

  /// Holds, in decimal, how many bytes of the stream came before a file. It tells a reader how much the rotation has deleted.
  private static let positionAttribute: String = "trusted.serai.position"

  /// How many bytes of its stream came before a log file; nil when that was not recorded.
  public static func position(of name: String, in directory: borrowing FileDescriptor) -> Int64? {
    if name.hasSuffix(".0") { return 0 }
    let value = try? directory.open(beneath: name, [.readOnly, .nonBlocking]).extendedAttribute(positionAttribute)
    return value.flatMap { Int64(String(decoding: $0, as: UTF8.self)) }.flatMap {
      (0..<1 << 60).contains($0) ? $0 : nil
    }
  }

  /// Records the position of a new file, if that of the file before it is known and the file system has extended attributes.
  static func recordPosition(
    of file: borrowing FileDescriptor, after name: String, in directory: borrowing FileDescriptor
  ) {
    guard let start = position(of: name, in: directory), let size = try? directory.status(of: name).size else { return }
    try? file.setExtendedAttribute(positionAttribute, to: Array(String(UInt64(start) &+ size).utf8))
  }

  /// Records that a log directory is new, so that files of a task's root are never taken for logs.
  public static func markAsNew(_ directory: borrowing FileDescriptor) {
    // Without extended attributes, or without root, the first log file that gets `owner` has the same effect.
    try? directory.setExtendedAttribute(marker, to: [1])
  }

  /// The supervisor's files whose names begin with `prefix`, with their sizes.
  ///
  /// In an unmarked directory where no log has `owner`, the logs are those of the directory's own owner: their supervisor
  /// has not changed their owner.
  public static func sizes(in directory: borrowing FileDescriptor, prefix: String) throws(SystemError)
    -> [String: Int64]
  {
    try all(in: directory, prefix: prefix).mapValues { Int64(clamping: $0.size) }
  }

  /// The supervisor's files of all tasks; those of another owner are given to `owner`.
  static func adopt(in directory: borrowing FileDescriptor) throws(SystemError) -> [String: FileStatus] {
    let files = try all(in: directory)
    for (name, status) in files where status.uid != owner {
      // Where owners cannot be changed the files are recognized as they are.
      try? directory.open(beneath: name, [.path]).setOwner(uid: owner, gid: owner)
    }
    return files
  }

  private static func all(in directory: borrowing FileDescriptor, prefix: String = "") throws(SystemError)
    -> [String: FileStatus]
  {
    var names: [String] = []
    try directory.visitEntries { entry in
      if entry.name.utf8.starts(with: prefix.utf8), isLogName(entry.name) { names.append(entry.name) }
      return true
    }
    let earlierOwner = try directory.status().uid
    var (current, earlier): ([String: FileStatus], [String: FileStatus]) = ([:], [:])
    for name in names {
      guard let status = try? directory.status(of: name), status.kind == .regular else { continue }
      if status.uid == owner || isMarked(name, in: directory) {
        current[name] = status
      } else if status.uid == earlierOwner {
        earlier[name] = status
      }
    }
    let mayBeEarlier: Bool = current.isEmpty && (try? directory.extendedAttribute(marker)) == nil
    guard mayBeEarlier, !earlier.isEmpty else { return current }
    if prefix.isEmpty { return earlier }

    // The logs of another task may show that these are not the supervisor's.
    return try all(in: directory).filter { $0.key.utf8.starts(with: prefix.utf8) }
  }

  private static func isMarked(_ name: String, in directory: borrowing FileDescriptor) -> Bool {
    // By a descriptor that opens nothing: a task may have put a device there since the name was looked at.
    guard let place = try? OpenFile(directory.open(beneath: name, [.path])),
      (try? place.descriptor.status().kind) == .regular
    else { return false }
    return withExtendedLifetime(place) {
      let path: String = "/proc/self/fd/\(place.descriptor.number)"
      return (try? FileDescriptor.open(path, [.readOnly, .nonBlocking]).extendedAttribute(marker)) != nil
    }
  }

  /// Whether a name has the form `<task>.stdout.<n>` or `<task>.stderr.<n>`.
  private static func isLogName(_ name: String) -> Bool {
    let parts = name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    guard parts.count >= 3, let number = parts.last, !number.isEmpty else { return false }
    let stream = parts[parts.count - 2]
    return number.allSatisfy { $0 >= 48 && $0 <= 57 }
      && (stream.elementsEqual("stdout".utf8) || stream.elementsEqual("stderr".utf8))
  }

  /// Opens a file that `adopt` has listed, for writing; nil when the name is no longer that file's.
  static func reopen(_ name: String, _ listed: FileStatus, in directory: borrowing FileDescriptor) -> OpenFile? {
    guard let file = try? OpenFile(directory.open(beneath: name, [.writeOnly, .nonBlocking, .noControllingTerminal])),
      let status = try? file.descriptor.status(), status.kind == .regular, status.inode == listed.inode
    else { return nil }
    return file
  }

  /// Makes an empty log file, open for writing. Whatever a task has put under its name is removed, never written to.
  static func create(_ name: String, in directory: borrowing FileDescriptor) throws(SystemError) -> OpenFile {
    // A task may take the name again between two calls; the caller tries later.
    for _ in 0..<8 {
      do throws(SystemError) {
        return try createExclusively(name, in: directory)
      } catch {
        guard error.errno == .fileExists else { throw error }
      }
      do throws(SystemError) {
        try directory.remove(name)
      } catch {
        if error.errno == .isDirectory {
          try directory.rename(name, to: "displaced-\(UInt64.random(in: .min ... .max))")
        }
      }
    }
    throw SystemError("create", name, .fileExists, advice: "a task keeps taking the name of this log file")
  }

  private static func createExclusively(_ name: String, in directory: borrowing FileDescriptor) throws(SystemError)
    -> OpenFile
  {
    // The name comes last where the file system allows: until the file has its owner, a task's root could open it.
    let unnamed = try? OpenFile(directory.makeUnnamedFile())
    let file =
      if let unnamed { unnamed } else {
        OpenFile(try directory.open(beneath: name, [.writeOnly, .create, .exclusive]))
      }
    try file.descriptor.setPermissions(0o644)
    // Where owners cannot be changed no task has ids of its own, and the sticky directory protects the file.
    try? file.descriptor.setOwner(uid: owner, gid: owner)
    try? file.descriptor.setExtendedAttribute(marker, to: [1])
    if unnamed != nil { try directory.link(file.descriptor, as: name) }
    return file
  }
}
