internal import Glibc
internal import Linux
internal import Synchronization

/// A new folder that is removed, with all in it, when this object goes, and at the latest when the process exits.
public final class TemporaryFolder: Sendable {
  /// `<parent>/serai-<label>-<ten random digits>`, short enough for the address of a Unix socket in it.
  public let path: String

  private static let made: Mutex<[String]> = Mutex([])
  private static let removalAtExit: Int32 = atexit {
    TemporaryFolder.made.withLock { $0 }.forEach(TemporaryFolder.remove)
  }

  /// - Parameter parent: `/var/tmp` for what needs a disk, such as the upper layer of an overlay.
  public init(_ label: String = "tmp", in parent: String = "/tmp", permissions: UInt32 = 0o700) throws {
    path = try Self.makePath(label, in: parent, permissions: permissions)
  }

  /// A folder with these files, written in this order.
  public convenience init(files: KeyValuePairs<String, String>) throws {
    try self.init()
    for (name, text) in files { try write(name, text) }
  }

  deinit { Self.remove(path) }

  /// A new folder that no object owns, for a fixture that removes it itself or hands it on. It stays until the process exits.
  public static func makePath(_ label: String = "tmp", in parent: String = "/tmp", permissions: UInt32 = 0o700) throws
    -> String
  {
    let path: String = "\(parent)/serai-\(label)-\(String(UInt64.random(in: 1 << 36..<1 << 40), radix: 16))"
    try Files.makeDirectories(path, permissions: permissions)
    _ = removalAtExit
    made.withLock { $0.append(path) }
    return path
  }

  /// Removes a tree. Tries again, since a thread that is about to end may still add a file.
  public static func remove(_ path: String) {
    for _ in 0..<100 where (try? Files.removeTree(path)) != nil { return }
  }

  /// The path of a file in it.
  public func file(_ name: String) -> String { "\(path)/\(name)" }

  /// Writes a file, and makes the folders in its name.
  /// - Returns: its path.
  @discardableResult
  public func write(_ name: String, _ text: String) throws -> String {
    try Files.makeDirectories(Files.parent(of: file(name)))
    try Files.replace(file(name), with: Array(text.utf8))
    return file(name)
  }

  /// The sorted names in one of its folders.
  public func names(in folder: String = "") throws -> [String] { try fileNames(in: file(folder)) }
}

/// The sorted names in a folder.
public func fileNames(in folder: String) throws -> [String] {
  try FileDescriptor.open(folder, [.readOnly, .directory]).entries().map(\.name).sorted()
}
