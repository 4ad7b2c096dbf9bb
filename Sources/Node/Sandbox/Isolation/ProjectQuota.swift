internal import CHostFiles
public import Linux

/// What the files of one project of an XFS file system use, and their limits. Calls block.
///
/// ext4 has project quotas too, but lets a process with CAP_SYS_RESOURCE exceed them. The node has that, and writes what jobs
/// ask for: logs, artifacts, copies of an image's directories. XFS holds everybody to the limit.
public struct ProjectQuota: Equatable, Sendable {
  /// The ids that nodes give to their disks, far above those that administrators count up from 1.
  public static let ids: Range<UInt32> = 0x5e00_0000..<0x5f00_0000

  /// The project's id.
  public let id: UInt32
  /// Bytes in the blocks of its files.
  public private(set) var bytes: UInt64 = 0
  /// How many files, directories and links it has.
  public private(set) var inodes: UInt64 = 0
  /// The hard limit of `bytes`; 0: none.
  public var byteLimit: UInt64 = 0
  /// The hard limit of `inodes`; 0: none.
  public var inodeLimit: UInt64 = 0
  /// Whether the node has promised it the space. The kernel keeps this mark as soft limits that equal the hard ones, which
  /// have no other effect. So all agents on a file system see it.
  public var isReserved: Bool = false

  /// Whether the file system of an open file enforces project quotas, and this process can set them.
  public static func areEnforced(at file: borrowing FileDescriptor) -> Bool { serai_projects_are_enforced(file.number) }

  /// Reads a project of the file system that holds a directory.
  public init(_ id: UInt32, at directory: borrowing FileDescriptor) throws(SystemError) {
    self = try Self.read(id, orNext: false, at: directory) ?? ProjectQuota(serai_project(), id: id)
  }

  private init(_ project: serai_project, id: UInt32) {
    self.id = id
    bytes = project.bytes
    inodes = project.inodes
    byteLimit = project.byte_limit
    inodeLimit = project.inode_limit
    isReserved = project.has_soft_limits
  }

  /// The projects in `ids` that have files or limits, by ascending id.
  public static func all(at directory: borrowing FileDescriptor) throws(SystemError) -> [ProjectQuota] {
    var found: [ProjectQuota] = []
    var next: UInt32 = ids.lowerBound
    while let project = try read(next, orNext: true, at: directory), ids.contains(project.id) {
      found.append(project)
      next = project.id + 1
    }
    return found
  }

  /// Gives the kernel the limits.
  public func apply(at directory: borrowing FileDescriptor) throws(SystemError) {
    var project: serai_project = .init(
      id: id, bytes: 0, inodes: 0, byte_limit: byteLimit, inode_limit: inodeLimit, has_soft_limits: isReserved)
    try Self.check(serai_project_set(directory.number, &project), "set the quota of", "project \(id)")
  }

  /// The project that a directory belongs to; 0 for none.
  public static func id(of directory: borrowing FileDescriptor) throws(SystemError) -> UInt32 {
    var id: UInt32 = 0
    try check(serai_project_of(directory.number, &id), "read the project of", "a directory")
    return id
  }

  /// Puts a directory into a project, with all that is created in it from now on.
  public static func assign(_ directory: borrowing FileDescriptor, to id: UInt32) throws(SystemError) {
    try check(serai_project_assign(directory.number, id), "add a directory to", "project \(id)")
  }

  private static func read(_ id: UInt32, orNext: Bool, at directory: borrowing FileDescriptor) throws(SystemError)
    -> ProjectQuota?
  {
    var project: serai_project = .init()
    let result: Int32 = serai_project_get(directory.number, id, orNext, &project)
    if result == -Errno.noSuchFile.rawValue { return nil }

    try check(result, "read the quota of", "project \(id)")
    return ProjectQuota(project, id: project.id)
  }

  private static func check(_ result: Int32, _ operation: String, _ object: String) throws(SystemError) {
    if result < 0 { throw SystemError(operation, object, Errno(rawValue: -result)) }
  }
}
