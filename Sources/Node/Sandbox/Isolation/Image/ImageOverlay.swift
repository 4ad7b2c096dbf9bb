internal import FileTrees
internal import Glibc
import Linux

// The overlay of an image's layers.
extension Child {
  /// Mounts the overlay at `directory`/root, with `directory`/upper as its writable layer, and makes it the task's root.
  mutating func mountImage(_ layers: [String], in directory: String) throws(SystemError) {
    try Files.makeDirectories(directory, permissions: 0o700)
    let place = try FileDescriptor.open(directory, [.readOnly, .directory, .noFollow])
    // A volatile overlay refuses a work directory that was used before.
    if place.has("work") { try Files.removeTree(directory + "/work") }
    for name in ["upper", "work", "root"] { _ = try place.ensureDirectory(name) }
    let lower: [OpenFile] = try open(layers: layers)
    var problem: String? = try place.hasEntryKinds() ? nil : OverlaySupport.withoutEntryKinds
    if problem == nil {
      do throws(SystemError) {
        try mountOverlay(of: lower, writingTo: try mapped(directory), at: directory + "/root")
      } catch {
        guard error.errno == .invalidArgument else { throw error }
        problem = "overlays refuse it"
      }
    }
    if let problem {
      try mountOverlay(of: lower, writingTo: try memoryLayer(for: directory), at: directory + "/root")
      let what: String =
        "the allocation's directory cannot hold the container's writable layer (\(problem)): what it writes outside of "
        + "its volumes is kept in memory and counts against its limit"
      send(Report(isFailure: false, step: .rootDirectory, errno: .invalidArgument, object: what))
    }
    root = OpenFile(try place.open(beneath: "root", [.path, .directory]))
  }

  /// A tmpfs with the directories of a writable layer, and the files that the driver has put into the one on disk.
  private func memoryLayer(for directory: String) throws(SystemError) -> OpenFile {
    let memory: DetachedMount = try DetachedMount.create(type: "tmpfs", options: taskOwner, attributes: [])
    try stage(memory)
    let top: FileDescriptor = try memory.descriptor.open(beneath: ".", [.readOnly, .directory])
    try asTaskRoot { () throws(SystemError) in for name in ["upper", "work"] { _ = try top.ensureDirectory(name) } }
    if try !FileDescriptor.open(directory + "/upper", [.readOnly, .directory]).entries(limit: 1).isEmpty {
      let files: OpenFile = try mapped(directory + "/upper")
      let upper: FileDescriptor = try top.open(beneath: "upper", [.readOnly, .directory])
      try asTaskRoot { () throws(SystemError) in
        try TreeWriter.copy(files.descriptor, to: upper, includingTop: false)
      }
    }
    return OpenFile(top)
  }

  private func mountOverlay(of lower: [OpenFile], writingTo writable: OpenFile, at target: String) throws(SystemError) {
    let upper = OpenFile(try writable.descriptor.open(beneath: "upper", [.path, .directory]))
    let work = OpenFile(try writable.descriptor.open(beneath: "work", [.path, .directory]))
    // mount(2), because fsconfig(2) takes only 256 bytes of layers before Linux 6.8. Layers are named by descriptor
    // number, relative to /proc/self/fd. Volatile: the layer is discarded when the task ends, and unmounting would
    // otherwise sync the whole file system.
    var options: [String] = [
      "lowerdir=" + lower.reversed().map { "\($0.descriptor.number)" }.joined(separator: ":"),
      "upperdir=\(upper.descriptor.number)", "workdir=\(work.descriptor.number)", "index=off", "metacopy=off",
      "volatile",
    ]
    options += SystemContainer.overlayFlags
    let flags: UInt = plan.opensNodes ? 0 : UInt(MS_NODEV)
    try CurrentProcess.changeDirectory("/proc/self/fd")
    // As the task's root: an overlay writes its upper layer as whoever mounted it.
    let failure: Int32 = try asTaskRoot { () throws(SystemError) in
      withExtendedLifetime((lower, upper, work)) {
        Glibc.mount("overlay", target, "overlay", flags, options.joined(separator: ",")) == 0
          ? 0 : errno
      }
    }
    try CurrentProcess.changeDirectory("/")
    guard failure == 0 else {
      throw SystemError(
        "mount overlay", "\(lower.count) image layers", Errno(rawValue: failure),
        advice: "the kernel needs overlayfs, and the image store a file system that supports it (ext4, XFS, Btrfs)")
    }
  }

  /// The layers, all through one idmapped mount of the directory that holds them.
  private func open(layers: [String]) throws(SystemError) -> [OpenFile] {
    let paths: [[Substring]] = layers.map(\.pathSegments)
    guard let first = paths.first else { return [try mapped("\(resources.templates)/\(Templates.base)")] }
    let depth: Int = paths.map { path in zip(first, path).prefix { $0 == $1 }.count }.min() ?? 0
    let parent = try mapped("/" + first.prefix(depth).joined(separator: "/"))
    var opened: [OpenFile] = []
    for path in paths {
      let relative: String = (["."] + path.dropFirst(depth)).joined(separator: "/")
      opened.append(OpenFile(try parent.descriptor.open(beneath: relative, [.path, .directory])))
    }
    return opened
  }

  /// A directory of the host with the task's ids.
  private func mapped(_ path: String) throws(SystemError) -> OpenFile {
    guard userNamespace != nil else { return OpenFile(try FileDescriptor.open(path, [.path, .directory])) }
    let mount = try DetachedMount.clone(path: path, recursive: false)
    try mapIDs(of: mount)
    try stage(mount)
    return OpenFile(mount.intoDescriptor())
  }
}
