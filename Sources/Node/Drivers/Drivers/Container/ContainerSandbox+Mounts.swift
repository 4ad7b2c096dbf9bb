internal import Images
internal import Isolation
internal import Linux

// The mounts of a container, in their order.
extension ContainerSandbox {
  /// All mounts, each after those above it. Of several at one target the last in this list wins: the node's, the image's
  /// volumes, the group's volumes, the `config` block's.
  func mounts(network: [Mount], hasOwnIDs: Bool) throws(DriverError) -> [Mount] {
    let directories: TaskDirectories = task.directories
    // They come first whatever their depth, because other mounts are taken from /secrets.
    let fixed: [Mount] = [
      directories.secretsMount == nil
        ? own(directories.secrets, at: "/secrets")
        : Mount(source: .handedOver, target: "/secrets", attributes: [.noExecute]),
      own(directories.local, at: "/local"), own(directories.shared, at: "/alloc"),
      // A mount point cannot be renamed.
      own(directories.logs, at: "/alloc/logs"),
    ]
    // Copies of the container's own or of its group, which entry scripts may edit.
    var all: [Mount] = (network.map(\.target) + ["/etc/hostname"]).map {
      own(($0 == "/etc/hosts" ? task.network.sharedHostsFile : nil) ?? task.containerFile($0), at: $0)
    }
    if config.security.hostNamespaces.contains(.ipc) { all.append(.bind("/dev/shm", at: "/dev/shm")) }
    var parts: [Mount] = []
    var asked: [Mount] = task.volumes.map { $0.mount(hasTaskIDs: hasOwnIDs) }
    for (index, entry) in config.mounts.enumerated() {
      var mount: Mount = try entry.mount(of: task, number: index, settings)
      switch mount.source {
      case .bind, .handedOver: mount.hasTaskIDs = hasOwnIDs && !mount.replacesProcFile
      case .temporary, .rootPath: break
      }
      parts += self.parts(of: &mount)
      asked.append(mount)
    }
    if asked.contains(where: { $0.target == "/dev" }) {
      for entry in config.mounts {
        guard case .device = entry.source else { continue }
        throw DriverError(.configuration, "devices: \(entry.target) must lie below /dev in a task with a mount at /dev")
      }
    }
    all += try imageVolumes(beside: fixed + all + asked) + parts + asked
    var seen: Set<String> = []
    let visible: [Mount] = all.reversed().filter { seen.insert($0.target).inserted }.reversed()
    return fixed + visible.sorted { $0.target.pathSegments.count < $1.target.pathSegments.count }
  }

  private func own(_ path: String, at target: String, readOnly: Bool = false) -> Mount {
    var mount: Mount = Mount.bind(path, at: target, readOnly: readOnly, hasTaskIDs: true)
    mount.trustedPrefix = task.directories.allocation
    return mount
  }

  /// A new directory for each VOLUME of the image. One that lies in another mount stays a part of that, so that what is
  /// written there is kept.
  private func imageVolumes(beside others: [Mount]) throws(DriverError) -> [Mount] {
    let taken: [String] = ["/proc", "/sys", "/dev"] + others.map(\.target)
    var volumes: [Mount] = []
    for path in image.volumes.map(\.normalizedPath) where path != "/" {
      if taken.contains(where: { path.path(below: $0) != nil }) { continue }
      let number: Int = config.mounts.count + volumes.count
      volumes.append(try ContainerMount(.anonymous, at: path).mount(of: task, number: number, settings))
    }
    return volumes
  }

  /// What must be mounted inside a bind of a part of the allocation's directory: the secrets, which are mounted only in the
  /// task, and what protects the node's own files.
  private func parts(of mount: inout Mount) -> [Mount] {
    let directories: TaskDirectories = task.directories
    guard case .bind(let source) = mount.source, source.path(below: directories.allocation.normalizedPath) != nil
    else { return [] }
    let whole: Mount = mount
    func place(of path: String) -> String? {
      path.normalizedPath.path(below: source).map { (whole.target + "/" + $0).normalizedPath }
    }
    var parts: [Mount] = []
    if let layers = place(of: Files.parent(of: directories.layers)) {
      // The node finds the tasks' directories by these names, so they cannot be changed. What is in them can.
      mount.attributes.insert(.readOnly)
      (mount.isGivenToUser, mount.overlayLayer) = (false, nil)
      parts.append(Mount(source: .temporary(sizeBytes: 4096, permissions: 0), target: layers, attributes: [.readOnly]))
      for (index, name) in host.allocationEntries.enumerated() {
        var part: Mount = whole
        (part.source, part.target) = (.bind(source + "/" + name), whole.target + "/" + name)
        part.overlayLayer = whole.overlayLayer.map { "\($0)-\(index)" }
        parts.append(part)
      }
    }
    if directories.secretsMount != nil, let secrets = place(of: directories.secrets) {
      parts.append(Mount(source: .rootPath("/secrets"), target: secrets, attributes: whole.attributes))
    }
    if whole.overlayLayer == nil, let logs = place(of: directories.logs), logs != whole.target {
      parts.append(own(directories.logs, at: logs, readOnly: whole.attributes.contains(.readOnly)))
    }
    return parts
  }
}

extension TaskStart {
  /// Where a container's anonymous volumes are, and the upper layers of its overlay volumes.
  var containerVolumes: String { containerLayer + "/volumes" }
}
