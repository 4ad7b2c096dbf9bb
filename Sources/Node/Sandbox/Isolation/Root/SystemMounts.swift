import Linux

// /proc, /sys and /dev of a task.
extension Child {
  /// A new procfs of the pid namespace. It is attached aside, where it can be masked, until the root is there.
  ///
  /// Not with `hidepid`: access(2) checks without the caller's capabilities, and would miss the task's own processes.
  mutating func mountProc() throws(SystemError) {
    let mount = try DetachedMount.create(type: "proc", attributes: [.noSetuid, .noDevices, .noExecute])
    let file = try attachAside(mount, Templates.proc)
    settings = OpenFile(try file.descriptor.open(beneath: "sys", [.path, .directory]))
    proc = file
    countProcessesAfresh()
  }

  mutating func mountSys() throws(SystemError) {
    let mount = try DetachedMount.create(type: "sysfs", attributes: [.readOnly, .noSetuid, .noDevices, .noExecute])
    sys = try attachAside(mount, Templates.sys)
    try hideKernel()
  }

  /// /sys/kernel shows nothing but `mm`, where run-time environments look for huge pages. The rest tells how this kernel
  /// was built, where its memory lies and what it does; a cover for each of those would take the kernel more memory.
  private func hideKernel() throws(SystemError) {
    guard let sys, sys.descriptor.has("kernel") else { return }
    let memory =
      sys.descriptor.has("kernel/mm")
      ? OpenFile(
        try DetachedMount.clone(kernelPath: "kernel/mm", in: sys.descriptor, recursive: false).intoDescriptor())
      : nil
    let cover = try DetachedMount.clone(path: "\(resources.templates)/\(Templates.kernel)", recursive: false)
    try cover.set([.readOnly, .noSetuid, .noDevices, .noExecute])
    try cover.attach(toKernelPath: "kernel", in: sys.descriptor)
    guard let memory else { return }
    try DetachedMount.attach(
      mountOf: memory.descriptor, to: try cover.descriptor.open(beneath: "mm", [.path, .directory]))
  }

  func attachAside(_ mount: consuming DetachedMount, _ name: String) throws(SystemError) -> OpenFile {
    try mount.attach(to: try FileDescriptor.open("\(resources.templates)/\(name)", [.path, .directory]))
    return OpenFile(mount.intoDescriptor())
  }

  /// Moves a mount that is attached aside into the root, with what covers parts of it.
  func place(_ mount: OpenFile?, at path: String) throws(SystemError) {
    guard let mount else { throw SystemError("move_mount", path, .badDescriptor, advice: "the plan mounts no \(path)") }
    try DetachedMount.attach(mountOf: mount.descriptor, to: try openTarget(path, directory: true, followLinks: false))
  }

  /// /sys/fs shows nothing but the task's own cgroup, read-only: runtimes look there for their limits. A container keeps
  /// the rest of /sys/fs, unless its /sys is that of other tasks.
  func showCgroup() throws(SystemError) {
    let (covered, below): (String, String) =
      plan.hasImage && !plan.steps.contains(.mountSys) ? ("/cgroup", ".") : ("", "cgroup")
    guard let target = try existing("fs" + covered, in: sys) else { return }
    let cover = try DetachedMount.clone(
      path: "\(resources.templates)/\(Templates.fileSystems)\(covered)", recursive: false)
    try cover.set([.readOnly, .noSetuid, .noDevices, .noExecute])
    try cover.attach(to: target)
    for view in cgroups.views(resources.cgroup) {
      let mount = try DetachedMount.clone(path: view.directory, recursive: false)
      try mount.set([.readOnly, .noSetuid, .noDevices, .noExecute])
      let place = view.name.isEmpty ? below : "\(below)/\(view.name)"
      try mount.attach(to: try cover.descriptor.open(beneath: place, [.path, .directory]))
    }
  }

  /// Covers a path with an empty file or directory of the runtime's own, never with the container's /dev/null. A path
  /// that this kernel does not have needs none.
  mutating func mask(_ masked: MaskedPath) throws(SystemError) {
    // First look: dropping a cover that has no place would cost a grace period.
    guard let mount = masked.inSys ? sys : proc, mount.descriptor.has(masked.path) else { return }
    do {
      try cover(masked.path, in: mount, isDirectory: masked.isDirectory)
    } catch  where error.errno == .invalidArgument {
      // The other kind.
      try cover(masked.path, in: mount, isDirectory: !masked.isDirectory)
    } catch {
      throw error
    }
  }

  private mutating func cover(_ path: String, in place: OpenFile, isDirectory: Bool) throws(SystemError) {
    let cover = try newCover(isDirectory: isDirectory)
    try cover.attach(toKernelPath: path, in: place.descriptor)
    if covers[isDirectory] == nil { covers[isDirectory] = OpenFile(cover.intoDescriptor()) }
  }

  /// A cover to attach. The first is made read-only; the others are copies of it.
  func newCover(isDirectory: Bool) throws(SystemError) -> DetachedMount {
    if let first = covers[isDirectory] { return try DetachedMount.clone(first.descriptor, recursive: false) }
    return try Templates.cover(isDirectory: isDirectory, in: resources.templates)
  }

  func protect(_ path: String) throws(SystemError) {
    guard let proc, proc.descriptor.has(path) else { return }
    let itself = try DetachedMount.clone(kernelPath: path, in: proc.descriptor, recursive: true)
    try itself.set([.readOnly, .noSetuid, .noDevices, .noExecute], recursive: true)
    try itself.attach(toKernelPath: path, in: proc.descriptor)
  }

  /// A path of the new /proc or /sys; nil when this kernel does not have it.
  private func existing(_ path: String, in mount: OpenFile?) throws(SystemError) -> FileDescriptor? {
    do {
      return try mount?.descriptor.open(beneath: path, [.path])
    } catch {
      if error.errno == .noSuchFile { return nil }
      throw error
    }
  }

  /// Writes a setting of one of the task's namespaces, which this process is in.
  func set(_ sysctl: Sysctl) throws(SystemError) {
    let path = sysctl.name.map { $0 == "." ? "/" : String($0) }.joined()
    do {
      try settings?.descriptor.open(beneath: path, [.writeOnly]).writeAll(Array(sysctl.value.utf8))
    } catch {
      throw SystemError(
        "write sysctl", "\(sysctl.name) = \(sysctl.value)", error.errno,
        advice: error.errno == .noSuchFile ? "this kernel has no such setting for each namespace" : "")
    }
  }

  func allowUnprivilegedPorts() throws(SystemError) { try set(Sysctl("net.ipv4.ip_unprivileged_port_start", "0")) }
}
