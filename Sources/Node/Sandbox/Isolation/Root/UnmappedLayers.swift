import Linux

// Linux 5.12 to 5.18 have idmapped mounts but refuse them as overlay layers, with EINVAL. There the same overlay is made of
// layers that are not mapped, so the task keeps both its own ids and inodes of its own.
extension Child {
  /// What the job has put at an entry's place, with the ids that it has on disk; nil for nothing.
  func unmappedOwnFiles(_ entry: ChrootEntry) -> OpenFile? {
    let relative = String(decoding: entry.target.utf8.drop { $0 == UInt8(ascii: "/") }, as: UTF8.self)
    guard let taskDirectory else { return nil }
    return try? OpenFile(taskDirectory.descriptor.open(beneath: relative, [.path]))
  }

  /// The read-only overlay of an entry whose idmapped layers were refused.
  func unmappedOverlay(
    _ entry: ChrootEntry, _ object: borrowing FileDescriptor, reader: String?, hasOwnFiles: Bool
  ) throws(SystemError) -> DetachedMount {
    let own = hasOwnFiles ? unmappedOwnFiles(entry) : nil
    let mount = try readOnlyOverlay(lower: object, below: own, reader: reader)
    let what =
      "\(entry.source): this kernel refuses idmapped overlay layers (Linux 5.19 has them); its files belong to "
      + "\"nobody\" in the task"
    send(Report(isFailure: false, step: .chrootEntry, errno: .invalidArgument, object: what))
    return mount
  }

  /// The same with an upper layer, whose files then have the task's host ids on disk.
  func unmappedOverlay(
    _ entry: ChrootEntry, _ object: borrowing FileDescriptor, layer: borrowing FileDescriptor, reader: String,
    hasOwnFiles: Bool
  ) throws(SystemError) -> DetachedMount {
    let own = hasOwnFiles ? unmappedOwnFiles(entry) : nil
    let readable = try unmappedOverlay(entry, object, reader: reader, hasOwnFiles: false)
    try stage(readable)
    let upper = try layer.open(beneath: "upper", [.path, .directory])
    let work = try layer.open(beneath: "work", [.path, .directory])
    let mount = try asTaskRoot { () throws(SystemError) in
      try Self.overlay(lower: readable.descriptor, own, upper: upper, work: work)
    }
    let status = try upper.status()
    if hasID(status.uid) && hasID(status.gid) {
      try mount.descriptor.setOwner(uid: hostID(status.uid), gid: hostID(status.gid))
    }
    return mount
  }
}
