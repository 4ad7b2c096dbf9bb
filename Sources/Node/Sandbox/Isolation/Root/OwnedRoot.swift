import Linux

// What a root directory needs that belongs to the task's user.
extension Child {
  /// Refuses a root whose owner has no id in the task's user namespace: nothing could be made in it.
  func checkOwner(of directory: borrowing FileDescriptor) throws(SystemError) {
    let status = try directory.status()
    try requireInNamespace(Account(name: "\(status.uid)", uid: status.uid, gid: status.gid, groups: [], home: "/"))
  }

  /// Turns the link /var/run into a directory when something is to be mounted at or below it: mount points are made
  /// without following links.
  func replaceRunLink() throws(SystemError) {
    let isNeeded = plan.steps.contains { step in
      switch step {
      case .chrootEntry(let entry, _, _, _): Self.isPath(entry.target, within: "/var/run")
      case .mount(let mount): Self.isPath(mount.target, within: "/var/run")
      default: false
      }
    }
    let root = try rootFile()
    guard isNeeded, let parent = try? OpenFile(root.descriptor.open(beneath: "var", [.readOnly, .directory])),
      (try? parent.descriptor.readSymbolicLink("run")) == "../run"
    else { return }
    let owner = try root.descriptor.status()
    try asTaskRoot { () throws(SystemError) in
      try parent.descriptor.remove("run")
      try parent.descriptor.ensureDirectory("run").setOwner(uid: owner.uid, gid: owner.gid)
    }
  }

  /// Makes /etc a mount point, which cannot be renamed. Otherwise the owner of "/" could put another /etc/passwd in place
  /// and be a different user after its next restart.
  func pinAccountFiles() throws(SystemError) {
    let root = try rootFile()
    let status = try root.descriptor.status()
    guard status.uid != hostID(0), let etc = try? OpenFile(root.descriptor.open(beneath: "etc", [.path, .directory])),
      try etc.descriptor.status().mountID == status.mountID
    else { return }
    try DetachedMount.clone(etc.descriptor, recursive: true).attach(to: etc.descriptor)
  }
}
