internal import Isolation
internal import Linux

// The sources of a container's mounts. Everything here blocks.
extension ContainerHost {
  /// Creates the missing sources, mounts the volumes that are file systems, and finds out whether all can map ids.
  mutating func openSources(of entries: [ContainerMount], for task: TaskStart, _ settings: ContainerSettings)
    throws(DriverError)
  {
    var sources: [(mount: Mount, isCreated: Bool)] = []
    for (index, entry) in entries.enumerated() where entry.source != .anonymous {
      sources.append((try entry.mount(of: task, number: index, settings), entry.isCreated))
      guard case .fileSystem(let volume, _) = entry.source else { continue }
      fileSystems[entry.target] = try volume.open()

      // The trial needs a mount of its own. Linux cannot copy a detached mount before 6.15, or map its ids twice.
      if hostIDsReason == nil, !UserNamespace.canMapIDs(of: try volume.open()) {
        hostIDsReason = "the volume \"\(volume.name)\" is of type \(volume.type), which cannot map ids"
      }
    }
    let allocation: String = task.directories.allocation.normalizedPath
    do throws(SystemError) {
      for (mount, isCreated) in sources {
        guard case .bind(let path) = mount.source else { continue }
        if path == task.directories.task.normalizedPath {
          // As /local: the entry point may change to any user.
          try FileDescriptor.open(path, [.readOnly, .directory, .noFollow]).setPermissions(0o777)
        }
        if path == allocation {
          allocationEntries = try FileDescriptor.open(path, [.readOnly, .directory]).entries()
            .filter { $0.kind == .directory && $0.name.utf8.first != UInt8(ascii: ".") }.map(\.name).sorted()
        } else if isCreated {
          try Self.create(path, below: mount.trustedPrefix, settings)
        }
        if mount.trustedPrefix == nil && !mount.replacesProcFile { try examine(path, beside: allocation, settings) }
      }
      for volume in task.volumes where volume.ids == .task { try examine(volume.source, beside: allocation, settings) }
    } catch {
      throw DriverError(error.errno == .notPermitted ? .configuration : .system, "task \"\(task.taskName)\": \(error)")
    }
  }

  private static func create(_ path: String, below trusted: String?, _ settings: ContainerSettings) throws(SystemError)
  {
    guard let trusted, let relative = path.path(below: trusted) else {
      if Files.exists(path) { return }
      if path.isDaemonSocket {
        throw SystemError("mount", path, .noSuchFile, advice: "this node runs containers without a daemon to talk to")
      }
      // Set-user-id files in a volume must be out of the reach of the host's users.
      if path.path(below: settings.volumesDirectory) != nil {
        try Files.makeDirectories(settings.volumesDirectory, permissions: 0o700)
      }
      return try Files.makeDirectories(path)
    }
    var place = try FileDescriptor.open(trusted, [.readOnly, .directory])
    if (try? place.open(beneath: relative, [.path, .noFollow])) != nil { return }
    for part in relative.pathSegments { place = try place.ensureDirectory(String(part)) }
  }

  /// Finds out whether an idmapped mount can show a path as a plain bind would.
  private mutating func examine(_ path: String, beside allocation: String, _ settings: ContainerSettings)
    throws(SystemError)
  {
    _ = try FileDescriptor.open(path, [.path], advice: "the source of a mount must exist")
    guard hostIDsReason == nil else { return }
    hostIDsReason = try path.mappingProblem(beside: allocation, below: settings.allowsHostIDs)
  }
}
