package import Linux
package import Model

/// One way to have the kernel hold a directory to a limit. Calls block, and may be repeated after a crash at any point.
protocol DiskEnforcement {
  /// Whether it has been created.
  var exists: Bool { get }
  /// Whether it holds, and its space has been set aside.
  var isReserved: Bool { get }
  /// What its files take; 0 unless it holds.
  var takenBytes: UInt64 { get }
  /// Nil unless it holds.
  func usage() -> SizedDisk.Usage?

  /// The space that such a disk takes of the node.
  func footprint(of geometry: DiskGeometry) -> UInt64
  /// Creates the disk unless it exists, and sets its space aside. It changes no disk's size.
  func ensure(_ geometry: DiskGeometry) throws(SystemError)
  /// The same, but until `ensure` is called the disk takes only the space of its files.
  func ensureSparse(_ geometry: DiskGeometry) throws(SystemError)
  /// Makes the files of a disk that exists visible again after a reboot.
  func restore() throws(SystemError)

  /// Names the directory of the logs, before any are written.
  func keepLogs(in directory: borrowing FileDescriptor) throws(SystemError)
  /// Lets so many bytes of logs not count against the limit, as far as the allowance reaches.
  func exempt(bytes: UInt64) throws(SystemError)
  /// Lets the node exceed the limit by a little until the next `ensure`, so that the data of a full disk can be copied here.
  func openReserve() throws(SystemError)

  /// Sets the space for `geometry` aside in a disk that no task uses, and grows the disk if necessary.
  /// - Returns: false if it cannot grow in place. Then nothing has changed.
  func enlarge(to geometry: DiskGeometry) throws(SystemError) -> Bool
  /// Changes the limit, after `enlarge`.
  func setLimit(_ geometry: DiskGeometry) throws(SystemError)
  /// Makes it possible to rename the directory. `restore` undoes that.
  func unmount() throws(SystemError)

  /// Gives the node back the space that the files do not take. For a disk that no task will write to again.
  func shrink() throws(SystemError)
  /// Deletes the disk with its data. Also deletes a plain directory.
  func remove() throws(SystemError)
}

/// A directory in which the kernel refuses writes beyond a limit: a `ProjectDisk` where the file system has project quotas, and
/// else an `ImageDisk`. A disk stays what it was created as. `DiskEnforcement` describes the calls.
package struct SizedDisk: Sendable {
  /// How much of the limit is used.
  package struct Usage: Sendable {
    package var limitBytes: UInt64
    package var usedBytes: UInt64
    package var inodes: UInt64
    /// Whether tasks are refused more blocks or more files.
    package var isFull: Bool
  }

  /// Why this host cannot have such disks without project quotas; nil if it can.
  package static var problem: String? { DiskImage.problem }

  /// What new disks in a directory would be held by.
  package static func mechanism(in directory: String) -> DiskPolicy.Mechanism {
    if ProjectDisk(path: directory + "/new", ownName: "").isPossible { return .projectQuota }
    return problem == nil ? .image : .measurement
  }

  /// The files in `ownName` that describe a disk.
  static let recordNames: [String] = [".limit", ".ballast", ".reserved", ".project"]

  package let path: String
  private let ownName: String

  /// - Parameter ownName: a directory in `path` that no task can reach.
  package init(at path: String, ownName: String) {
    self.path = path
    self.ownName = ownName
  }

  private var project: ProjectDisk { ProjectDisk(path: path, ownName: ownName) }
  private var image: ImageDisk { ImageDisk(path: path, ownName: ownName) }

  /// What the disk is. One that does not exist answers like an image that does not.
  private var current: any DiskEnforcement { project.exists ? project : image }

  /// What the disk is, or would be created as.
  private var intended: any DiskEnforcement { !exists && project.isPossible ? project : current }

  /// Whether it can be created.
  var isPossible: Bool { Self.problem == nil || project.isPossible }
  package var exists: Bool { current.exists }
  var isReserved: Bool { current.isReserved }
  package var takenBytes: UInt64 { current.takenBytes }
  package func usage() -> Usage? { current.usage() }

  func footprint(of geometry: DiskGeometry) -> UInt64 { intended.footprint(of: geometry) }

  package func ensure(_ geometry: DiskGeometry) throws(SystemError) {
    try Files.makeDirectories(path, permissions: 0o700)
    try intended.ensure(geometry)
  }

  func ensureSparse(_ geometry: DiskGeometry) throws(SystemError) {
    try Files.makeDirectories(path, permissions: 0o700)
    try intended.ensureSparse(geometry)
  }

  package func restore() throws(SystemError) { try current.restore() }
  func keepLogs(in directory: borrowing FileDescriptor) throws(SystemError) { try current.keepLogs(in: directory) }
  package func exempt(bytes: UInt64) throws(SystemError) { try current.exempt(bytes: bytes) }
  package func openReserve() throws(SystemError) { try current.openReserve() }
  func enlarge(to geometry: DiskGeometry) throws(SystemError) -> Bool { try current.enlarge(to: geometry) }
  func setLimit(_ geometry: DiskGeometry) throws(SystemError) { try current.setLimit(geometry) }
  func unmount() throws(SystemError) { try current.unmount() }
  package func shrink() throws(SystemError) { try current.shrink() }
  package func remove() throws(SystemError) { try current.remove() }
}
