internal import Async
internal import Isolation
internal import Linux

// What a task's volumes mean for its user ids: who owns their files, and whether a daemon of the host listens in them.
extension TaskStart {
  /// A volume can hold millions of files, and a start must not wait for them.
  private static let mostEntries: Int = 4096
  private static let mostEntriesOfDirectory: Int = 512

  /// Looks at the top of a directory or at a file, breadth first. What cannot be read is left to the start to report. Blocks.
  ///
  /// - Parameters:
  ///   - seeksSockets: false for the allocation's own directories.
  ///   - isHostPath: whether the job chose the path, on a node that lets it have any.
  mutating func survey(_ path: String, seeksSockets: Bool = true, isHostPath: Bool = false) {
    guard let top = try? OpenFile(FileDescriptor.open(path, [.path])), let status = try? top.descriptor.status() else {
      return
    }
    note(ownerOf: status)
    if status.kind == .socket, seeksSockets { hostSocket = hostSocket ?? path }
    // Daemons keep their sockets there, and one may be restarting.
    let countsUnserved: Bool = isHostPath && ["/run", "/var/run"].contains { path.path(below: $0) != nil }
    lazy var bound: BoundSockets = BoundSockets()
    lazy var elsewhere: BoundSockets = .ofOtherNetworks()
    var (queue, left): (ArraySlice<String>, Int) = (["."], Self.mostEntries)
    let deadline: ContinuousClock.Instant = .now + .seconds(1)
    while left > 0, ContinuousClock.now < deadline, let relative = queue.popFirst() {
      guard let folder = try? OpenFile(top.descriptor.open(beneath: relative, [.readOnly, .directory])),
        let type = try? folder.descriptor.fileSystem().type, ![0x9fa0, 0x6265_6572].contains(type)  // proc, sysfs
      else { continue }
      for entry in (try? folder.descriptor.entries(limit: Self.mostEntriesOfDirectory)) ?? [] {
        left -= 1
        guard let status = try? folder.descriptor.status(of: entry.exactName) else { continue }
        note(ownerOf: status)
        if status.kind == .directory { queue.append("\(relative)/\(entry.name)") }
        guard status.kind == .socket, seeksSockets, hostSocket == nil,
          let file = try? OpenFile(folder.descriptor.open(beneath: entry.exactName, [.path, .noFollow]))
        else { continue }
        let server: UInt32? = bound.server(of: file.descriptor) ?? elsewhere.server(of: file.descriptor)
        // A socket that a task has made must not get it the host's ids.
        let isHosts: Bool? = server.map { id in !poolIDs.contains { $0.contains(UInt64(id)) } }
        if isHosts ?? countsUnserved { hostSocket = "\(path)/\(relative)/\(entry.name)".normalizedPath }
      }
    }
  }

  private mutating func note(ownerOf status: FileStatus) {
    for id in [status.uid, status.gid]
    where id >= IDRangePool.rangeSize && id != UserNamespace.reservedID && !namedIDs.contains(id) {
      namedIDs.append(id)
    }
  }

  /// This request with what the volumes and `mount` blocks of an isolated task mean for its ids.
  func surveyed(_ config: IsolationConfig, allowsHostIDs: Bool) async -> TaskStart {
    let binds: [String] = config.mounts.compactMap { if case .bind(let path) = $0.source { path } else { nil } }
    guard userNamespace != nil, config.userIDs != .host, !volumes.isEmpty || !binds.isEmpty else { return self }
    return await BlockingPool.mounts.run {
      var task: TaskStart = self
      for volume in volumes where volume.ids == .task {
        task.hostIDsReason =
          task.hostIDsReason
          ?? (try? volume.source.mappingProblem(beside: directories.allocation, below: allowsHostIDs))
        if task.hostIDsReason == nil { task.survey(volume.source) }
      }
      for path in binds { task.survey(path, isHostPath: true) }
      return task
    }
  }

}
