internal import Async
internal import Isolation
internal import Linux

// On a volume, a task's root is the host's root. A set-user-id file that it left there, or a file with capabilities, would make
// root of any user of the host who can reach it. Serai closes the directories above its own volumes, but not above the operator's.
extension Sandbox {
  /// Keeps the task from making such files if it can write where the host's users could run them.
  /// - Returns: what users are told.
  mutating func guardExposedVolumes(of task: TaskStart) async -> [String] {
    guard root != nil, !administersHost, !staysNobody else { return [] }

    let paths = writableHostPaths.filter { !$0.isWithin(task.directories.allocation) }
    guard !paths.isEmpty, let exposed = await BlockingPool.mounts.run({ paths.first(where: Self.isExposed) }) else {
      return []
    }

    // With ids of its own, a task has CAP_FSETID only where it keeps no set-user-id bit.
    let withheld = userNamespace == nil ? ["setfcap", "fsetid"] : ["setfcap"]
    let numbers = withheld.map(Capability.number(of:))
    capabilities?.removeAll { numbers.contains(Capability.number(of: $0)) }
    refusesSetuid = true
    // No call of a strict task may reach the broker, and gVisor's calls cannot.
    brokersGroupBit = !task.isStrict && root?.image?.runsc == nil

    return [
      "The task cannot make set-user-id files or set-group-id files and lacks \(withheld.joined(separator: " and ")), "
        + "because the host's users can reach \(exposed). "
        + "If it must, mount that file system nosuid or close a directory above it to them"
    ]
  }

  /// The bound paths in which the task's files get the ids of the host's users.
  private var writableHostPaths: [String] {
    mounts.compactMap { mount in
      guard case .bind(let path) = mount.source, !mount.attributes.contains(.readOnly), mount.overlayLayer == nil,
        mount.hasTaskIDs || userNamespace == nil
      else { return nil }
      return path
    }
  }

  /// Whether a user of the host could run a set-user-id file at or below a path. Blocks.
  static func isExposed(_ path: String) -> Bool {
    let path = path.realPath
    // A missing path is created or refused later. A socket or a device is no program.
    if let kind = try? FileStatus.of(path).kind, kind != .directory, kind != .regular { return false }

    // The path's own mode does not count, because the task can change it.
    let segments = path.pathSegments
    let isSheltered = segments.indices.contains { count in
      guard let above = try? FileStatus.of("/" + segments.prefix(count).joined(separator: "/")) else { return false }
      return above.uid == 0 && above.permissions & 0o011 == 0
    }
    return !isSheltered && MountTable(isFresh: true).honoursSetuid(within: path)
  }
}
