import Linux

// The user namespace of a task: made early, because idmapped mounts need it, and entered late, because everything that
// is built before needs the host's privileges. So the namespaces and mounts belong to the host: not even the task's
// root, with every capability, can change them.
extension Child {
  mutating func makeUserNamespace(_ range: UserNamespace) throws(SystemError) {
    guard let proc, let settings else {
      throw SystemError("create user namespace", "", .badDescriptor, advice: "the plan mounts no /proc")
    }
    let helper = try UserNamespaceHelper(owner: range.firstID)
    namespaceHelper = helper
    userNamespace = OpenFile(try helper.open(map: range.extents.text, proc: proc.descriptor))
    userLimits = OpenFile(try settings.descriptor.open(beneath: "user", [.path, .directory]))
    ids = range
    // Files are made as the task's root (see `asTaskRoot`), with the privileges of the host's.
    try CurrentProcess.keepCapabilitiesAcrossIDs(true)
  }

  mutating func makeNamespace(keeping owner: KeptOwner) throws(SystemError) {
    guard let proc, let extents = ids?.extents else { return }
    let namespace: FileDescriptor = try UserNamespaceHelper(owner: firstID).open(
      map: extents.exchangingRoot(with: owner.uid).text, groups: extents.exchangingRoot(with: owner.gid).text,
      proc: proc.descriptor)
    keptNamespace = OpenFile(namespace)
  }

  /// Gives a mount the task's ids: what belongs to n on disk belongs to n in the task.
  func mapIDs(of mount: borrowing DetachedMount) throws(SystemError) {
    if let userNamespace { try mount.mapIDs(as: userNamespace.descriptor) }
  }

  /// Runs `body` with the file ids of the task's root: on an idmapped mount nothing can be made with ids of the host.
  func asTaskRoot<Result: ~Copyable>(_ body: () throws(SystemError) -> Result) throws(SystemError) -> Result {
    if firstID == 0 { return try body() }
    try CurrentProcess.setFileSystemIDs(uid: firstID, gid: firstID)
    let result: Result
    do {
      result = try body()
    } catch {
      try CurrentProcess.setFileSystemIDs(uid: 0, gid: 0)
      throw error
    }
    try CurrentProcess.setFileSystemIDs(uid: 0, gid: 0)
    return result
  }

  /// The process that made it is not needed once the namespace is open.
  mutating func endNamespaceHelper() {
    if namespaceHelper == nil { return }
    namespaceHelper = nil
    countProcessesAfresh()
  }

  /// Gives back the numbers that helpers of this process had, so that the task's first command is number 2 below the init
  /// whatever was needed for it. A kernel without the file (CHECKPOINT_RESTORE) only counts on.
  ///
  /// - Parameter last: the number before the next process'.
  func countProcessesAfresh(from last: Int = 1) {
    // The host's numbers are not ours to count.
    guard plan.cloneNamespaces.contains(.pid) else { return }
    try? settings?.descriptor.open(beneath: "kernel/ns_last_pid", [.writeOnly]).writeAll(Array("\(last)".utf8))
  }

  mutating func enterUserNamespace(allowingOthers: Bool) throws(SystemError) {
    if let number = resources.joined {
      // Its limits are set already.
      return try CurrentProcess.join(try FileDescriptor.duplicate(of: number), .user, key: SeccompFilter.entryKey)
    }
    guard let namespace = userNamespace, let userLimits else {
      throw SystemError("setns", "user", .badDescriptor, advice: "the plan makes no user namespace")
    }
    endNamespaceHelper()
    try CurrentProcess.join(namespace.descriptor, .user, key: SeccompFilter.entryKey)
    self.userNamespace = nil
    if allowingOthers { return }
    // None inside: what a nested one opens up in the kernel is not the task's business. The setting is that of the
    // namespace we are in; whoever opens the file for writing must have its CAP_SYS_RESOURCE, as we do for a moment.
    let file = try userLimits.descriptor.open(beneath: "max_user_namespaces", [.writeOnly])
    try file.writeAll(Array("0".utf8))
  }
}
