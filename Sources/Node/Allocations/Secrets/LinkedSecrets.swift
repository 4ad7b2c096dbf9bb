internal import Drivers
internal import Linux
internal import Workload

/// The secrets of a task that sees the host's file system. Nothing is mounted on the host for a task, so its `secrets` is a
/// link to `<tmpfs>/serai-tasks-<uid>/<allocation id>/<task>/secrets`. Links beside that directory keep paths such as
/// `secrets/../local` and `secrets/../../alloc` leading where they would without the link.
struct LinkedSecrets: Sendable {
  let directories: TaskDirectories

  private var allocation: String { String(directories.allocation.pathSegments.last ?? "") }
  private var task: String { String(directories.task.pathSegments.last ?? "") }

  /// Makes sure that the directory in memory is there.
  /// - Returns: nil if the task already has a directory on disk.
  func ensure() throws(SystemError) -> (secrets: SecretsMount, isNew: Bool)? {
    if (try? FileStatus.of(directories.secrets, followLink: false))?.kind == .directory { return nil }
    let rootPath: String = try HostMemory.tasks.path(holding: allocation)
    let root = try FileDescriptor.open(rootPath, [.readOnly, .directory, .noFollow])
    let shared = try root.ensureDirectory(allocation)
    let own = try shared.ensureDirectory(task)
    try root.setPermissions(0o711)
    try shared.setPermissions(0o711)
    try own.setPermissions(0o711)
    try shared.ensureLink("alloc", to: directories.shared)
    for name in ["local", "tmp"] { try own.ensureLink(name, to: directories.task + "/" + name) }
    let isNew: Bool = !own.has("secrets")
    let secrets = try own.ensureDirectory("secrets", permissions: 0o700)
    return (SecretsMount(directory: secrets, at: "\(rootPath)/\(allocation)/\(task)/secrets"), isNew)
  }

  /// Deletes the secrets of all tasks of the allocation.
  func removeAll() throws(SystemError) { try Self.removeAll(of: allocation) }

  static func removeAll(of allocation: String) throws(SystemError) {
    for root in HostMemory.tasks.paths { try Files.removeTree(root + "/" + allocation) }
  }
}
