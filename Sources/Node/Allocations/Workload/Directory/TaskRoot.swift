internal import Drivers
internal import Glibc
package import Linux

/// The directory of an isolated task, which is its "/".
extension AllocationDirectory {
  /// Paths in a task's directory that stay root's. They decide which user the task is at its next start.
  static let accountPaths: [String] = ["etc", "etc/passwd", "etc/group"]

  /// Adds what programs expect of a root file system: /run, /var/tmp and the link /var/run. To be called after templates
  /// and artifacts, whose files take precedence; what is there already is left alone.
  package func completeRoot(of name: String) throws(SystemError) {
    let root = try FileDescriptor.open(task(name).task, [.readOnly, .directory, .noFollow])
    let status = try root.status()
    let owner = (uid: status.uid, gid: status.gid)
    try Self.ensure("run", in: root, permissions: 0o755, owner: owner)
    try Self.ensure("var", in: root, permissions: 0o755, owner: owner)
    if let directory = try? OpenFile(root.open(beneath: "var", [.readOnly, .directory])) {
      try Self.ensure("tmp", in: directory.descriptor, permissions: 0o1777, owner: owner)
      if (try? directory.descriptor.status(of: "run")) == nil {
        try directory.descriptor.makeSymbolicLink("run", to: "../run")
      }
    }
    guard owner.uid != 0, geteuid() == 0 else { return }
    try Self.ensure("etc", in: root, permissions: 0o755, owner: (0, 0))
    for path in Self.accountPaths {
      guard let file = try? OpenFile(root.open(beneath: path, [.path])) else { continue }
      if try file.descriptor.status().uid == owner.uid { try file.descriptor.setOwner(uid: 0, gid: 0) }
    }
  }

  private static func ensure(
    _ name: String, in parent: borrowing FileDescriptor, permissions: UInt32, owner: (uid: UInt32, gid: UInt32)
  ) throws(SystemError) {
    if (try? parent.status(of: name)) != nil { return }
    let directory = try parent.ensureDirectory(name)
    try directory.setPermissions(permissions)
    try directory.setOwner(uid: owner.uid, gid: owner.gid)
  }
}
