internal import Glibc
internal import Isolation
package import Linux

/// Directories of the agent's user on a tmpfs that the host already has. They are gone after a reboot, as the tasks are.
/// Calls don't block, because nothing waits for a device.
package enum HostMemory: String, CaseIterable, Sendable {
  /// Identities, tokens and generated secrets, for the next agent.
  case secrets
  /// The `secrets` of tasks that see the host's file system.
  case tasks
  /// The sockets of plugins, and the handles of their tasks.
  case plugins

  /// In order of preference. /dev/shm is for an agent that is not root.
  static let parents: [String] = ["/run", "/dev", "/dev/shm"]
  private static let tmpfs: Int64 = 0x0102_1994

  var name: String { "\(Templates.agentPrefix)\(rawValue)-\(geteuid())" }
  /// The most that the directory may allow.
  private var permissions: UInt32 { self == .tasks ? 0o711 : 0o700 }

  /// The directories that exist.
  package var paths: [String] { Self.parents.compactMap { path(in: $0, creating: false) } }

  /// The directory for new entries, which is created.
  package func path() throws(SystemError) -> String {
    for parent in Self.parents { if let path = path(in: parent, creating: true) { return path } }
    throw SystemError(
      "open", name, .noSuchFile, advice: "none of \(Self.parents.joined(separator: ", ")) is a usable tmpfs")
  }

  /// The directory that has an entry; else the one for new entries.
  package func path(holding entry: String) throws(SystemError) -> String {
    if let found = paths.first(where: { Files.exists($0 + "/" + entry) }) { return found }
    return try path()
  }

  private func path(in path: String, creating: Bool) -> String? {
    guard let parent = try? FileDescriptor.open(path, [.path, .directory]) else { return nil }
    guard (try? parent.fileSystem().type) == Self.tmpfs else { return nil }
    // It exists, or this user may not create it: the next lines tell.
    if creating { try? parent.makeDirectory(name, permissions: permissions) }
    // Anybody can create names in /dev/shm.
    guard let status = try? parent.status(of: name), status.kind == .directory, status.uid == geteuid(),
      status.permissions & 0o777 & ~permissions == 0
    else { return nil }
    return path + "/" + name
  }
}
