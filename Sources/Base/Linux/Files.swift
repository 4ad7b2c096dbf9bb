internal import CLinux

/// What statx(2) tells about a file.
public struct FileStatus: Sendable, Equatable {
  /// The kind of a file (S_IFMT).
  public enum Kind: UInt32, Sendable {
    /// S_IFIFO
    case fifo = 0o010000
    /// S_IFCHR
    case characterDevice = 0o020000
    /// S_IFDIR
    case directory = 0o040000
    /// S_IFBLK
    case blockDevice = 0o060000
    /// S_IFREG
    case regular = 0o100000
    /// S_IFLNK
    case symbolicLink = 0o120000
    /// S_IFSOCK
    case socket = 0o140000
  }
  /// The kind; nil for a value that Linux does not define.
  public var kind: Kind?
  /// Permission bits, with setuid, setgid and sticky.
  public var permissions: UInt32
  /// Owner.
  public var uid: UInt32
  /// Group.
  public var gid: UInt32
  /// Number of names.
  public var links: UInt32
  /// Size in bytes.
  public var size: UInt64
  /// Allocated 512-byte blocks.
  public var blocks: UInt64
  /// Inode number, unique within `device`.
  public var inode: UInt64
  /// Device the file lies on.
  public var device: UInt64
  /// Of a device node: its own major number.
  public var deviceMajor: UInt32
  /// Of a device node: its own minor number.
  public var deviceMinor: UInt32
  /// Last modification, nanoseconds since the epoch.
  public var modifiedNanoseconds: Int64
  /// Last status change, nanoseconds since the epoch.
  public var changedNanoseconds: Int64
  /// Id of the mount it was reached by (Linux 5.8; 0 before).
  public var mountID: UInt64
}

/// What fstatfs(2) tells about a file system.
public struct FileSystemStatus: Sendable, Equatable {
  /// The magic number of linux/magic.h.
  public var type: Int64
  /// Bytes in all.
  public var totalBytes: UInt64
  /// Bytes that an unprivileged process may still use.
  public var availableBytes: UInt64
  /// Bytes free, those reserved for root included.
  public var freeBytes: UInt64
  /// Inodes in all.
  public var files: UInt64
  /// Inodes free.
  public var filesFree: UInt64
}

/// A path as system calls take it: text, or bytes that are none.
public protocol PathBytes: Sendable, CustomStringConvertible {
  /// Calls with the bytes and a NUL behind them, which are there until the call returns.
  func withPath<Result>(_ call: (UnsafePointer<CChar>) -> Result) -> Result
}

extension String: PathBytes {
  /// Calls with the text's UTF-8.
  public func withPath<Result>(_ call: (UnsafePointer<CChar>) -> Result) -> Result { withCString(call) }
}

/// A path as the kernel has it: bytes, which need not be UTF-8. A task can give its files any name, so whoever has to find
/// all of them again must not go by text.
public struct ExactPath: PathBytes, Hashable {
  /// With a NUL behind them.
  private let bytes: [CChar]

  /// The path that a text says.
  public init(_ text: String) { bytes = Array(text.utf8CString) }

  /// The bytes, without a NUL.
  public init(bytes: some Sequence<UInt8>) { self.bytes = bytes.map { CChar(truncatingIfNeeded: $0) } + [0] }

  /// The bytes, without a NUL.
  public var utf8: [UInt8] { bytes.dropLast().map { UInt8(truncatingIfNeeded: $0) } }

  /// For messages: U+FFFD stands for what is no UTF-8.
  public var description: String { String(decoding: utf8, as: UTF8.self) }

  /// Calls with the bytes.
  public func withPath<Result>(_ call: (UnsafePointer<CChar>) -> Result) -> Result { call(bytes) }
}

/// One name in a directory.
public struct DirectoryEntry: Sendable, Equatable {
  /// The name, one path component; U+FFFD stands for what is no UTF-8.
  public let name: String
  /// Its kind, where the file system tells.
  public let kind: FileStatus.Kind?
  /// The name where `name` is not it.
  private let odd: ExactPath?

  fileprivate init(_ name: UnsafePointer<CChar>, kind: FileStatus.Kind?) {
    self.kind = kind
    if let text = String(validatingCString: name) {
      (self.name, odd) = (text, nil)
    } else {
      self.name = String(cString: name)
      var bytes: [UInt8] = []
      while name[bytes.count] != 0 { bytes.append(UInt8(truncatingIfNeeded: name[bytes.count])) }
      odd = ExactPath(bytes: bytes)
    }
  }

  /// The name by which the kernel finds it.
  public var exactName: ExactPath { odd ?? ExactPath(name) }
}

extension FileDescriptor {
  /// open(2) of a path (relative: to the working directory), with O_CLOEXEC.
  public static func open(
    _ path: String, _ flags: OpenFlags = .readOnly, permissions: UInt32 = 0o600, advice: String = ""
  ) throws(SystemError) -> FileDescriptor {
    let fd = serai_openat(SERAI_AT_FDCWD.intValue, path, flags.rawValue, permissions)
    return FileDescriptor(adopting: try check(fd, "open", path, advice: advice))
  }

  /// openat2(2): opens `path` seen from this directory, walking only as `resolve` allows.
  public borrowing func open(
    beneath path: some PathBytes, _ flags: OpenFlags = .readOnly, permissions: UInt32 = 0o600,
    resolve: ResolveFlags = [.beneath, .noMagicLinks, .noSymlinks]
  ) throws(SystemError) -> FileDescriptor {
    let directory = number
    let fd = path.withPath { serai_openat2(directory, $0, UInt64(flags.rawValue), permissions, resolve.rawValue) }
    return FileDescriptor(adopting: try check(fd, "openat2", path.description))
  }

  /// read(2): at most `capacity` bytes; empty at the end of the file.
  public borrowing func read(upTo capacity: Int) throws(SystemError) -> [UInt8] {
    let fd = number
    return try filled(upTo: capacity, "read", "fd \(fd)") { serai_read(fd, $0, capacity) }
  }

  /// pread(2): at most `capacity` bytes from `offset`.
  public borrowing func read(upTo capacity: Int, at offset: Int64) throws(SystemError) -> [UInt8] {
    let fd = number
    return try filled(upTo: capacity, "pread", "fd \(fd)") { serai_pread(fd, $0, capacity, offset) }
  }

  /// pread(2) of a small file of the kernel's own, from its beginning, into a buffer that the caller keeps.
  ///
  /// - Returns: how many bytes of `buffer` are the file's; nil when it cannot be read.
  public borrowing func readSmall(into buffer: inout [UInt8]) -> Int? {
    let fd = number
    let count = buffer.withUnsafeMutableBytes { room in
      room.baseAddress.map { serai_pread(fd, $0, room.count, 0) } ?? -22
    }
    return count < 0 ? nil : count
  }

  /// Reads to the end, at most `limit` bytes.
  ///
  /// - Throws: EMSGSIZE when there is more.
  public borrowing func readAll(limit: Int = 16 << 20) throws(SystemError) -> [UInt8] {
    var all: [UInt8] = []
    while true {
      let part = try read(upTo: min(65536, limit - all.count + 1))
      if part.isEmpty { return all }
      all += part
      if all.count > limit {
        throw SystemError("read", "fd \(number)", .messageTooLong, advice: "the file is longer than \(limit) bytes")
      }
    }
  }

  /// write(2) of what is left from `start` on: how many bytes were taken.
  public borrowing func write(_ bytes: [UInt8], from start: Int) throws(SystemError) -> Int {
    let fd = number
    let written = bytes[start...].withUnsafeBytes { buffer in
      buffer.baseAddress.map { serai_write(fd, $0, buffer.count) } ?? 0
    }
    return try check(written, "write", "fd \(number)")
  }

  /// write(2) until everything is written.
  public borrowing func writeAll(_ bytes: [UInt8]) throws(SystemError) {
    var done = 0
    while done < bytes.count {
      let fd = number
      let written = bytes.withUnsafeBytes { buffer in
        buffer.baseAddress.map { serai_write(fd, $0 + done, buffer.count - done) } ?? 0
      }
      done += try check(written, "write", "fd \(number)")
    }
  }

  /// pwrite(2) of all bytes at `offset`.
  public borrowing func writeAll(_ bytes: [UInt8], at offset: Int64) throws(SystemError) {
    var done = 0
    while done < bytes.count {
      let fd = number
      let written = bytes.withUnsafeBytes { buffer in
        buffer.baseAddress.map { serai_pwrite(fd, $0 + done, buffer.count - done, offset + Int64(done)) } ?? 0
      }
      done += try check(written, "pwrite", "fd \(number)")
    }
  }

  /// statx(2) of the open file.
  public borrowing func status() throws(SystemError) -> FileStatus {
    try status(of: "", flags: SERAI_AT_EMPTY_PATH.intValue)
  }

  /// statx(2) of a name in this directory; a symbolic link is not followed.
  public borrowing func status(of name: some PathBytes) throws(SystemError) -> FileStatus {
    try status(of: name, flags: SERAI_AT_SYMLINK_NOFOLLOW.intValue)
  }

  private borrowing func status(of name: some PathBytes, flags: Int32) throws(SystemError) -> FileStatus {
    var raw = serai_stat()
    let directory = number
    let result = name.withPath { serai_stat(directory, $0, flags, &raw) }
    if result < 0 { try check(result, "statx", name.description.isEmpty ? "fd \(number)" : name.description) }
    return FileStatus(raw)
  }

  /// Whether there is something at a path seen from this directory (faccessat(2)).
  public borrowing func has(_ path: String) -> Bool { serai_faccessat(number, path, 0, 0) >= 0 }

  /// fstatfs(2).
  public borrowing func fileSystem() throws(SystemError) -> FileSystemStatus {
    var raw = serai_statfs()
    try check(serai_fstatfs(number, &raw), "fstatfs", "fd \(number)")
    return FileSystemStatus(
      type: raw.type, totalBytes: raw.blocks &* raw.block_size, availableBytes: raw.blocks_available &* raw.block_size,
      freeBytes: raw.blocks_free &* raw.block_size, files: raw.files, filesFree: raw.files_free)
  }

  /// mkdirat(2). `name` is one component.
  public borrowing func makeDirectory(_ name: String, permissions: UInt32 = 0o755) throws(SystemError) {
    try check(serai_mkdirat(number, name, permissions), "mkdir", name)
  }

  /// mkdirat(2) unless a directory is there already; opens it without following a link.
  public borrowing func ensureDirectory(_ name: some PathBytes, permissions: UInt32 = 0o755) throws(SystemError)
    -> FileDescriptor
  {
    let directory = number
    let made = name.withPath { serai_mkdirat(directory, $0, permissions) }
    if made < 0, made != -Errno.fileExists.rawValue { try check(made, "mkdir", name.description) }
    return try open(beneath: name, [.readOnly, .directory, .noFollow])
  }

  /// mkfifoat(3).
  public borrowing func makeFIFO(_ name: String, permissions: UInt32 = 0o600) throws(SystemError) {
    try check(serai_mkfifoat(number, name, permissions), "mkfifo", name)
  }

  /// mknodat(2) of a character device.
  public borrowing func makeCharacterDevice(_ name: String, permissions: UInt32, major: UInt32, minor: UInt32)
    throws(SystemError)
  {
    let mode = FileStatus.Kind.characterDevice.rawValue | permissions
    try check(serai_mknodat(number, name, mode, major, minor), "mknod", name)
  }

  /// symlinkat(2): `name` in this directory will say `target`.
  public borrowing func makeSymbolicLink(_ name: some PathBytes, to target: some PathBytes) throws(SystemError) {
    let directory = number
    let result = name.withPath { name in target.withPath { serai_symlinkat($0, directory, name) } }
    try check(result, "symlink", name.description)
  }

  /// readlinkat(2); U+FFFD stands for what is no UTF-8.
  public borrowing func readSymbolicLink(_ name: String) throws(SystemError) -> String {
    try readExactLink(name).description
  }

  /// readlinkat(2).
  public borrowing func readExactLink(_ name: some PathBytes) throws(SystemError) -> ExactPath {
    let fd = number
    let bytes: [UInt8] = try filled(upTo: 4096, "readlink", name.description) { target in
      name.withPath { serai_readlinkat(fd, $0, target, 4096) }
    }
    return ExactPath(bytes: bytes)
  }

  /// unlinkat(2) of a file, or of an empty directory.
  public borrowing func remove(_ name: some PathBytes, directory: Bool = false) throws(SystemError) {
    let flags = directory ? SERAI_AT_REMOVEDIR.intValue : 0
    let place = number
    try check(name.withPath { serai_unlinkat(place, $0, flags) }, directory ? "rmdir" : "unlink", name.description)
  }

  /// renameat2(2) inside this directory; an existing `new` is replaced.
  public borrowing func rename(_ old: some PathBytes, to new: some PathBytes) throws(SystemError) {
    let number: Int32 = number
    try check(
      old.withPath { old in new.withPath { serai_renameat(number, old, number, $0, 0) } }, "rename", "\(old) to \(new)")
  }

  /// renameat2(2) into another directory of the same file system, under the same name; an empty directory of that name
  /// there is replaced.
  public borrowing func move(_ name: String, into directory: borrowing FileDescriptor) throws(SystemError) {
    try check(serai_renameat(number, name, directory.number, name, 0), "rename", name)
  }

  /// fchown(2) of the open file (also of one opened with `.path`).
  public borrowing func setOwner(uid: UInt32, gid: UInt32) throws(SystemError) {
    try check(serai_fchownat(number, "", uid, gid, SERAI_AT_EMPTY_PATH.intValue), "fchown", "fd \(number)")
  }

  /// fchmod(2).
  public borrowing func setPermissions(_ permissions: UInt32) throws(SystemError) {
    try check(serai_fchmod(number, permissions), "fchmod", "fd \(number)")
  }

  /// ftruncate(2).
  public borrowing func truncate(to size: Int64) throws(SystemError) {
    try check(serai_ftruncate(number, size), "ftruncate", "fd \(number)")
  }

  /// fdatasync(2).
  public borrowing func synchronizeData() throws(SystemError) {
    try check(serai_fdatasync(number), "fdatasync", "fd \(number)")
  }

  /// fsync(2), which is also how a directory's names become durable.
  public borrowing func synchronize() throws(SystemError) {
    try check(serai_fsync(number), "fsync", "fd \(number)")
  }

  /// syncfs(2): writes all of this file's file system to disk.
  public borrowing func synchronizeFileSystem() throws(SystemError) {
    try check(serai_syncfs(number), "syncfs", "fd \(number)")
  }

  /// flock(2) without waiting.
  ///
  /// - Throws: EAGAIN when somebody else holds the lock.
  public borrowing func lock(exclusive: Bool = true) throws(SystemError) {
    try check(serai_flock(number, exclusive ? 1 : 0), "flock", "fd \(number)", advice: "another process holds the lock")
  }

  /// The names in this directory, unsorted, without "." and "..". At most `limit` names are returned.
  /// - Parameter rewinds: false saves a system call on a directory that has just been opened.
  public borrowing func entries(limit: Int = .max, rewinds: Bool = true) throws(SystemError) -> [DirectoryEntry] {
    var entries: [DirectoryEntry] = []
    try visitEntries(rewinds: rewinds) { entry in
      entries.append(entry)
      return entries.count < limit
    }
    return entries
  }

  /// Hands out the same names one by one: a task may have made millions. `visit` returns whether it wants more.
  public borrowing func visitEntries(rewinds: Bool = true, _ visit: (DirectoryEntry) -> Bool) throws(SystemError) {
    let fd = number
    let result = withoutActuallyEscaping(visit) { visit in
      withUnsafePointer(to: EntryVisitor(visit: visit)) { pointer in
        serai_list_directory(fd, rewinds ? 1 : 0, UnsafeMutableRawPointer(mutating: pointer)) { context, name, type in
          guard let visitor = context?.assumingMemoryBound(to: EntryVisitor.self) else { return 1 }
          return visitor.pointee.visit(DirectoryEntry(name, kind: .init(rawValue: UInt32(type) << 12))) ? 0 : 1
        }
      }
    }
    try check(result, "getdents64", "fd \(number)")
  }

  /// Whether this directory's file system lists the kind of each entry, as overlays need. `entries` looks up those that it does not.
  public borrowing func hasEntryKinds() throws(SystemError) -> Bool {
    try check(serai_has_entry_types(number), "getdents64", "fd \(number)") == 1
  }
}

private struct EntryVisitor {
  let visit: (DirectoryEntry) -> Bool
}

extension FileDescriptor {
  /// Removes a file, a link or an empty directory. What is not there is no error.
  ///
  /// - Returns: false for a directory that is not empty.
  borrowing func removeFlat(_ entry: DirectoryEntry) throws(SystemError) -> Bool {
    let (name, number) = (entry.exactName, number)
    var result = entry.kind == .directory ? 0 : name.withPath { serai_unlinkat(number, $0, 0) }
    if entry.kind == .directory || [.isDirectory, .notPermitted].contains(Errno(rawValue: -result)) {
      result = name.withPath { serai_unlinkat(number, $0, SERAI_AT_REMOVEDIR.intValue) }
      if result == -Errno.notEmpty.rawValue || result == -Errno.fileExists.rawValue { return false }
    }
    if result != -Errno.noSuchFile.rawValue { try check(result, "remove", name.description) }
    return true
  }

  /// renameat2(2) into another directory of the same file system, under another name.
  borrowing func move(_ name: ExactPath, into directory: borrowing FileDescriptor, as new: String) throws(SystemError) {
    let (from, to) = (number, directory.number)
    try check(name.withPath { serai_renameat(from, $0, to, new, 0) }, "rename", name.description)
  }
}

extension FileStatus {
  init(_ raw: serai_stat) {
    self.init(
      kind: Kind(rawValue: raw.mode & 0o170000), permissions: raw.mode & 0o7777, uid: raw.uid, gid: raw.gid,
      links: raw.nlink, size: raw.size, blocks: raw.blocks, inode: raw.inode, device: raw.device,
      deviceMajor: UInt32(truncatingIfNeeded: raw.rdev >> 32), deviceMinor: UInt32(truncatingIfNeeded: raw.rdev),
      modifiedNanoseconds: raw.modified_ns, changedNanoseconds: raw.changed_ns, mountID: raw.mount_id)
  }

  /// statx(2) of a path; `followLink` says whether a symbolic link in the last place is followed.
  public static func of(_ path: String, followLink: Bool = true) throws(SystemError) -> FileStatus {
    var raw = serai_stat()
    let flags = followLink ? 0 : SERAI_AT_SYMLINK_NOFOLLOW.intValue
    try check(serai_stat(SERAI_AT_FDCWD.intValue, path, flags, &raw), "statx", path)
    return FileStatus(raw)
  }
}
