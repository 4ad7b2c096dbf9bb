internal import FileTrees
import Linux

// What container runtimes do with volumes besides mounting them.
extension Child {
  private static let mostLevels: Int = 256
  /// On a volume's directory: 1 from before its first file is copied until all are on the disk.
  private static let fillingMark: String = "trusted.serai.filling"

  /// The image's own directory at a path, also where a mount covers it; nil if it has none.
  func directoryOfImage(at path: String) throws(SystemError) -> OpenFile? {
    func open(in top: borrowing FileDescriptor) -> OpenFile? {
      try? OpenFile(top.open(beneath: path, [.path, .directory], resolve: [.inRoot, .noMagicLinks]))
    }
    let root: OpenFile = try rootFile()
    if let found = open(in: root.descriptor), try found.descriptor.status().mountID == root.descriptor.status().mountID
    {
      return found
    }
    let image: DetachedMount = try DetachedMount.clone(root.descriptor, recursive: false)
    try stage(image)
    return open(in: image.descriptor)
  }

  /// Copies the image's directory into a volume that is empty, or whose filling was cut off.
  func fill(_ volume: borrowing FileDescriptor, for mount: Mount, from source: OpenFile?) throws(SystemError) {
    guard let source, try volume.status().kind == .directory else { return }
    let top: OpenFile = OpenFile(try volume.open(beneath: ".", [.readOnly, .directory]))
    defer { withExtendedLifetime(top) {} }
    func needsFilling() throws(SystemError) -> Bool {
      try top.descriptor.entries(limit: 1).isEmpty || (try? top.descriptor.extendedAttribute(Self.fillingMark)) == [1]
    }
    guard try needsFilling() else { return }
    let hasFiles: Bool = try !source.descriptor.open(beneath: ".", [.readOnly, .directory]).entries(limit: 1).isEmpty
    let isGuarded: Bool = mount.isPersistent && hasFiles
    if isGuarded {
      // Another task may be filling it. A program may keep such a lock for good, so the wait is bounded.
      for _ in 0..<3000 {
        if (try? top.descriptor.lock()) != nil { break }
        Clock.sleep(nanoseconds: 10_000_000)
      }
      guard try needsFilling() else { return }
    }
    // Not every file system has such attributes.
    let isMarked: Bool = isGuarded && (try? top.descriptor.setExtendedAttribute(Self.fillingMark, to: [1])) != nil
    // A tmpfs has the mode that its options give it.
    let isMemory: Bool = if case .temporary = mount.source { true } else { false }
    do throws(SystemError) {
      try asTaskRoot { () throws(SystemError) in
        try TreeWriter.copy(source.descriptor, to: volume, includingTop: !isMemory)
      }
      if isGuarded { try top.descriptor.synchronizeFileSystem() }
      if isMarked {
        try top.descriptor.setExtendedAttribute(Self.fillingMark, to: [0])
        try top.descriptor.synchronize()
      }
    } catch {
      throw SystemError("copy the image's files to", mount.target, error.errno, advice: "\(error)")
    }
  }

  /// An overlay that shows a directory and keeps what the task changes in `layer`.
  func overlay(on lower: borrowing DetachedMount, like status: FileStatus, layer: String) throws(SystemError)
    -> DetachedMount
  {
    let top: DetachedMount = try DetachedMount.clone(try Self.ensureLayer(layer, like: status), recursive: false)
    try mapIDs(of: top)
    try stage(lower)
    try stage(top)
    return try overlay(bottom: lower.descriptor, nil, top: top)
  }

  /// Gives all files of the volumes that ask for it to the task's user.
  mutating func giveVolumesToUser() throws(SystemError) {
    defer { volumesOfUser = [] }
    guard let account else { return }
    for (target, volume) in volumesOfUser {
      do throws(SystemError) {
        try Self.give(volume.descriptor, to: (hostID(account.uid), hostID(account.gid)), level: 0)
      } catch {
        throw SystemError("change the owner of", target, error.errno, advice: "the volume's option U asks for it")
      }
    }
  }

  private static func give(_ file: borrowing FileDescriptor, to owner: (uid: UInt32, gid: UInt32), level: Int)
    throws(SystemError)
  {
    let status: FileStatus = try file.status()
    if (status.uid, status.gid) != owner { try file.setOwner(uid: owner.uid, gid: owner.gid) }
    guard status.kind == .directory else { return }
    guard level < mostLevels else { throw SystemError("chown", "", .nameTooLong) }
    for entry in try file.open(beneath: ".", [.readOnly, .directory]).entries() {
      do throws(SystemError) {
        try give(try file.open(beneath: entry.exactName, [.path, .noFollow]), to: owner, level: level + 1)
      } catch {
        // Other tasks may be using the volume.
        guard error.errno == .noSuchFile else { throw error }
      }
    }
  }

  /// Creates the empty file by which programs know that they run in a container, and the link /etc/mtab.
  func markAsContainer(with marker: String) throws(SystemError) {
    // An image may have something else there, which stays.
    _ = try? openInImage(marker, directory: false)
    let etc: FileDescriptor = try openInImage("/etc", directory: true)
    if (try? etc.status(of: "mtab").kind).map({ $0 != .regular }) == true { return }
    try asTaskRoot { () throws(SystemError) in
      if etc.has("mtab") { try etc.remove("mtab") }
      try etc.makeSymbolicLink("mtab", to: "/proc/mounts")
    }
  }
}
