internal import Glibc
package import Linux

/// Directories of the agent's user on a tmpfs that the host already has. They are gone after a reboot, as the tasks are.
/// Calls don't block, because nothing waits for a device.
package struct HostMemory: Sendable {
  /// In order of preference.
  private static let parents: [String] = ["/run", "/dev/shm"]
  private static let tmpfs: Int64 = 0x0102_1994

  private let name: String
  private let permissions: UInt32

  /// - Parameter permissions: the most that the directory may allow.
  package init(_ purpose: String, permissions: UInt32) {
    name = "serai-\(purpose)-\(geteuid())"
    self.permissions = permissions
  }

  /// The directory's path.
  package func path(creating: Bool) throws(SystemError) -> String {
    for path in Self.parents {
      guard let parent = try? FileDescriptor.open(path, [.path, .directory]),
        (try? parent.fileSystem().type) == Self.tmpfs
      else { continue }
      // It exists, or this user may not create it: the next lines tell.
      if creating { try? parent.makeDirectory(name, permissions: permissions) }
      // Anybody can create names in /dev/shm.
      guard let status = try? parent.status(of: name), status.kind == .directory, status.uid == geteuid(),
        status.permissions & 0o777 & ~permissions == 0
      else { continue }
      return path + "/" + name
    }
    throw SystemError(
      "open", name, .noSuchFile, advice: "none of \(Self.parents.joined(separator: ", ")) is a usable tmpfs")
  }

  /// The directory, open.
  package func open(creating: Bool) throws(SystemError) -> FileDescriptor {
    try FileDescriptor.open(path(creating: creating), [.readOnly, .directory, .noFollow])
  }
}
