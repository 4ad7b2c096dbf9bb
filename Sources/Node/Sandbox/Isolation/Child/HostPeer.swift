import Linux

// A task that runs on the host needs a mount namespace for its own resolver files and volumes. What it mounts itself, such as a
// share for its group, must still reach the host. So the namespace stays a peer of the host's. Only while one of the task's own
// mounts is attached is the mount below it private.
extension Child {
  /// Whether a mount can leave the host's peers and join them again. Otherwise a note says what follows.
  func canStayPeerOfHost() -> Bool {
    do throws(SystemError) {
      let peer = try DetachedMount.clone(path: "/", recursive: false)
      let probe = try DetachedMount.clone(path: "/", recursive: false)
      try probe.set(MountPropagation.private)
      try peer.copyPropagation(to: probe)
      return true
    } catch {
      let note = "only this task sees what it mounts, because sharing needs Linux 5.15 and `mount --make-rshared /`"
      send(Report(isFailure: false, step: .mountPropagation, errno: error.errno, object: note))
      return false
    }
  }

  /// Attaches a mount that the host does not get.
  func attachUnseen(_ mount: borrowing DetachedMount, to target: borrowing FileDescriptor) throws(SystemError) {
    let below = DetachedMount(root: try Self.rootOfMount(holding: target))
    let peer = try DetachedMount.clone(below.descriptor, recursive: false)
    try below.set(MountPropagation.private)
    try mount.attach(to: target)

    do throws(SystemError) {
      try peer.copyPropagation(to: below)
    } catch {
      // EINVAL: it was private before.
      if error.errno != .invalidArgument { throw error }
    }
  }

  private static func rootOfMount(holding object: borrowing FileDescriptor) throws(SystemError) -> FileDescriptor {
    let mountID: UInt64 = try object.status().mountID
    var path: String = try Files.readLink("/proc/self/fd/\(object.number)") ?? "/"
    while path != "/", try FileStatus.of(Files.parent(of: path)).mountID == mountID { path = Files.parent(of: path) }

    // If another mount were made private, the task's would appear on the host.
    let root = try FileDescriptor.open(path, [.path, .noFollow])
    guard try root.status().mountID == mountID else {
      throw SystemError("mount", path, .busy, advice: "the host's mounts changed during the start")
    }
    return root
  }
}

extension Mount {
  /// Whether attaching it is the only change of the mount tree that it needs.
  var isPlainBind: Bool { if case .bind = source { overlayLayer == nil } else { false } }
}
