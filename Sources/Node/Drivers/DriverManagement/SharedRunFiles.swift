internal import CNIPlugins
internal import Drivers
internal import Linux

/// What the agents of a host share in /run. A development agent removes those files that it did not find at its start.
struct SharedRunFiles {
  private static var present: [String] {
    HostMemory.allCases.flatMap(\.paths) + [Iptables.lockPath].filter(Files.exists)
  }

  private let foundAtStart: [String] = Self.present

  /// Removes nothing while the host has another client. Its plugins may be about to use an empty directory, and removing one would
  /// detach the mount that hides it from that client's tasks. Blocks.
  /// - Parameter runtimeDirectory: that of this agent's supervisor.
  func removeNew(runtimeDirectory: String) {
    let added = Self.present.filter { !foundAtStart.contains($0) }
    guard !added.isEmpty, !Self.hasSupervisor(besides: runtimeDirectory) else { return }

    for path in added {
      // A directory that is not empty stays.
      try? path == Iptables.lockPath ? Files.remove(path) : Files.removeDirectory(path)
    }
  }

  /// Whether a supervisor of another directory sees the same /run. True if that cannot be found out.
  private static func hasSupervisor(besides runtimeDirectory: String) -> Bool {
    guard let run = try? FileStatus.of("/run"),
      let entries = try? FileDescriptor.open("/proc", [.readOnly, .directory]).entries()
    else { return true }

    return entries.compactMap { Int32($0.name) }.contains { pid in
      // The process may have ended.
      let words = ((try? Files.readText("/proc/\(pid)/cmdline")) ?? "").split(separator: "\0")
      guard words.count > 2, words[0].hasSuffix("serai-supervisor"), words[2] != runtimeDirectory else { return false }

      return (try? FileStatus.of("/proc/\(pid)/root/run").device) == run.device
    }
  }
}
