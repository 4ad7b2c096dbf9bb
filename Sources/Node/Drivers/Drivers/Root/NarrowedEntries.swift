internal import Isolation
internal import Linux

// A job's `chroot_env` may name a directory below an entry of the node's. It becomes an entry itself, and the host's root opens
// those. So it must be a directory that the whole entry would show to every user, and that no user can swap for a link.
extension Root {
  /// Replaces each entry by the directories below it that the job names. Returns what users are told. Blocks.
  mutating func narrow(to paths: [String], on host: HostView) -> [String] {
    let outermost: [String] = Set(paths).filter { !paths.contains(where: $0.lies(below:)) }.sorted()
    var narrowed: [ChrootEntry] = []
    var notes: [String] = []

    for entry in entries {
      let parts: [String] = outermost.filter { $0.lies(below: entry.target) && entries.holder(of: $0) == entry }
      guard !parts.isEmpty else {
        narrowed.append(entry)
        continue
      }

      let top: String = entry.source.realPath
      for target in parts {
        let source: String = (top + target.dropFirst(entry.target.count)).normalizedPath
        if let obstacle = host.obstacle(from: top, to: source) {
          notes.append("chroot_env: \(target) is left out, because \(obstacle)")
        } else {
          narrowed.append(ChrootEntry(source, target))
        }
      }
    }

    entries = narrowed
    return notes
  }
}

extension [ChrootEntry] {
  /// The entry that shows a path of the task.
  func holder(of path: String) -> ChrootEntry? {
    filter { path.isWithin($0.target) }.max { $0.target.count < $1.target.count }
  }
}

extension HostView {
  /// Why a directory below an entry's real path cannot be an entry; nil if it can.
  fileprivate func obstacle(from top: String, to directory: String) -> String? {
    if directory.isOfRuntime || hiddenPaths(below: top).contains(where: directory.isWithin) {
      return "this node does not show it to tasks"
    }
    // Before any look at the files: a mount may be the kernel's, or never answer.
    if let point = (mounts.mountPoints(below: top) + silentMounts).first(where: directory.isWithin) {
      return "\(point) is a mount: name a directory above that"
    }

    var place: String = top
    for name in directory.pathSegments.dropFirst(top.pathSegments.count) {
      guard place.isSafePassage else {
        return "\(place) is not a directory of root's that all may enter and only root may change"
      }
      place = "\(place)/\(name)".normalizedPath
      guard place.isDirectory else { return "\(place) is missing, a file or a link: name a directory by its real path" }
    }
    return nil
  }
}

extension String {
  /// Whether every user may pass through this directory, and only root can change it. Blocks.
  fileprivate var isSafePassage: Bool {
    let othersEnter: UInt32 = 0o011
    let othersWrite: UInt32 = 0o022
    guard let directory = try? OpenFile(FileDescriptor.open(self, [.readOnly, .directory, .noFollow])),
      let status = try? directory.descriptor.status()
    else { return false }

    // An ACL may shut out a single user.
    let hasACL: Bool = (try? directory.descriptor.extendedAttributeNames())?.contains("system.posix_acl_access") == true
    return status.uid == 0 && status.permissions & (othersEnter | othersWrite) == othersEnter && !hasACL
  }
}
