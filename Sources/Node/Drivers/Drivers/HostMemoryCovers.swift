internal import Async
internal import Isolation
internal import Linux

// A task may be given the host's /run, /dev, /dev/shm or /, but not the secrets of other tasks in them.
extension HostMemory {
  /// The sandbox, with an empty file system over each of these directories that a bind would show.
  ///
  /// - Throws: `.configuration` for a bind of something in them.
  static func covered(in sandbox: Sandbox, of task: TaskStart) async throws(DriverError) -> Sandbox {
    let allocation: String = task.directories.allocation
    guard let root = sandbox.root else { return sandbox }
    // An overlay of `chroot_env` shows one file system, as a bind without the mounts below it does.
    let overlays: [Mount] = root.entries.filter { parents.contains($0.source.normalizedPath) }.map {
      .bind($0.source, at: $0.target, hasTaskIDs: true)
    }
    // Most tasks have only their own directories.
    if (overlays + sandbox.mounts).allSatisfy({ $0.hostSource(outside: allocation) == nil }) { return sandbox }
    return try await BlockingPool.mounts.run { () throws(DriverError) in
      // One that is made later would show.
      for memory in allCases { _ = try? memory.path() }
      let hidden: [String] = allCases.flatMap(\.paths)
      var result: Sandbox = sandbox
      result.mounts = []
      for (index, mount) in (overlays + sandbox.mounts).enumerated() {
        if index >= overlays.count { result.mounts.append(mount) }
        guard let source = mount.hostSource(outside: allocation) else { continue }
        result.mounts += try covers(of: mount, source: source, hiding: hidden)
      }
      return result
    }
  }

  private static func covers(of mount: Mount, source: String, hiding hidden: [String]) throws(DriverError) -> [Mount] {
    // The start reports a source that is missing.
    guard let object = try? FileDescriptor.open(source, [.path]) else { return [] }
    guard let real = try? Files.readLink("/proc/self/fd/\(object.number)"), let status = try? object.status() else {
      return []
    }
    if hidden.contains(where: { real.path(below: $0) != nil }) {
      throw DriverError(.configuration, "cannot mount \"\(source)\": the node keeps the secrets of its tasks there")
    }
    // A cover would appear on the host too.
    if mount.propagation == .shared { return [] }
    return hidden.compactMap { directory in
      guard let relative = directory.path(below: real),
        mount.recursive || (try? FileStatus.of(directory).mountID) == status.mountID
      else { return nil }
      var cover: Mount = .temporary(
        at: "\(mount.target)/\(relative)".normalizedPath, sizeBytes: 4096, permissions: 0o555)
      cover.attributes.insert(.readOnly)
      return cover
    }
  }
}

extension Mount {
  fileprivate func hostSource(outside allocation: String) -> String? {
    guard case .bind(let path) = source, !path.utf8.starts(with: (allocation + "/").utf8) else { return nil }
    return path
  }
}
