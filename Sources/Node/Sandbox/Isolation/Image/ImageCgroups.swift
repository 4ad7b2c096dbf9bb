import Linux

// The cgroups of a privileged container, in which container daemons and init systems make groups of their own.
extension Child {
  /// Mounts the task's own group of every hierarchy below /sys/fs/cgroup, writable.
  func mountWritableCgroups() throws(SystemError) {
    guard let sys else { return }
    let attributes: MountAttributes = [.noSetuid, .noDevices, .noExecute]
    func attach(_ directory: String, to place: borrowing FileDescriptor) throws(SystemError) {
      let mount = try DetachedMount.clone(path: directory, recursive: false)
      try mount.set(attributes)
      try mount.attach(to: place)
    }
    let target = try sys.descriptor.open(beneath: "fs/cgroup", [.path, .directory])
    guard let separate = cgroups as? CgroupV1 else {
      for view in cgroups.views(resources.cgroup) { try attach(view.directory, to: target) }
      return
    }
    let mount = try DetachedMount.create(
      type: "tmpfs", options: [("mode", "755"), ("size", "65536")], attributes: attributes)
    try mount.attach(to: target)
    let top = try mount.descriptor.open(beneath: ".", [.readOnly, .directory])
    for (controller, point) in separate.mounts.sorted(by: { $0.key < $1.key }) {
      let name: String = String(point.pathSegments.last ?? "")
      if !top.has(name) { try attach("\(point)/\(resources.cgroup)", to: try top.ensureDirectory(name)) }
      // Controllers that share a hierarchy have a link each, as on the host.
      if !top.has(controller) { try top.makeSymbolicLink(controller, to: name) }
    }
  }
}

extension CgroupDriver {
  /// The group in which a command joins a task: that of the task's first process, which a privileged container may have moved
  /// further down. On cgroup v2 a group that hands controllers to others takes no process itself.
  public func group(joining pid: Int32, in path: String) -> String {
    guard clonesIntoGroup, let text = try? Files.readText("/proc/\(pid)/cgroup") else { return path }
    return text.split(separator: "\n").first { $0.hasPrefix("0::/\(path)/") }.map { String($0.dropFirst(4)) } ?? path
  }
}
