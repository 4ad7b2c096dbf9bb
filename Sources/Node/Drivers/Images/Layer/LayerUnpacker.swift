internal import Artifact
internal import FileTrees
internal import Glibc
internal import Linux
internal import Locks

/// What the layers of one image may still take.
final class ImageBudget: Sendable {
  let limits: ImageLimits
  private let used: Mutex<(bytes: Int64, entries: Int64)> = Mutex((0, 0))

  init(_ limits: ImageLimits) { self.limits = limits }

  var tooLarge: ImageError {
    ImageError(
      .refused, "the image is larger than this node's limit of \(limits.imageBytes) bytes: raise images { max_size }")
  }

  func charge(entryOf bytes: Int64) throws(ImageError) { try charge(bytes: bytes, entries: 1) }

  func charge(bytes: Int64, entries: Int64) throws(ImageError) {
    let failure = used.withLock { used -> ImageError? in
      guard bytes <= limits.imageBytes - used.bytes else { return tooLarge }
      guard entries <= limits.imageEntries - used.entries else {
        return ImageError(
          .refused,
          "the image has more than this node's limit of \(limits.imageEntries) files: raise images { max_files }")
      }
      used = (used.bytes + bytes, used.entries + entries)
      return nil
    }
    if let failure { throw failure }
  }
}

/// Unpacks a layer's tar stream into a directory that overlayfs can use as a lower layer. Blocks.
final class LayerUnpacker {
  /// What is known about a layer once it is unpacked.
  struct Summary: Sendable {
    var bytes: Int64 = 0
    var entries: Int64 = 0
    var isOpaque: Bool = false
    var dependsOnLowerLayers: Bool = false
  }

  private static let whiteoutPrefix: [UInt8] = Array(".wh.".utf8)
  private static let reservedPrefix: [UInt8] = Array(".wh..wh.".utf8)
  private static let opaqueMarker: [UInt8] = Array(".wh..wh..opq".utf8)

  private let writer: TreeWriter
  private let paths: LayerPaths
  private let budget: ImageBudget
  private var summary: Summary = Summary()

  /// Unpacks into the new directory `fs` in `staging`, which only the agent may reach.
  static func unpack(
    _ source: @escaping ArchiveStream.Source, in staging: String, budget: ImageBudget,
    lowerLayers: @escaping () throws -> [String]
  ) throws -> Summary {
    try Files.makeDirectories(staging + "/fs")
    var rules = TreeWriter.Rules()
    // As under Docker, an image also works on a file system without extended attributes.
    rules.excusesAttribute = { $0 == .notSupported }
    // A new file inherits a default ACL, of the store or of its directory, which the image has not given it.
    rules.removesOtherAttributes = true
    let writer = TreeWriter(root: OpenFile(try .open(staging + "/fs", [.directory, .noFollow])), rules: rules)
    try writer.makeDirectory(.root, .unlistedDirectory)

    let paths = LayerPaths(writer: writer, budget: budget, lowerLayers: lowerLayers)
    let unpacker = LayerUnpacker(writer, paths, budget)
    let reader = try TarReader {
      try writer.root.checkFreeSpace()
      return try source()
    }

    while let entry = try reader.next() {
      do {
        try unpacker.add(entry, reader)
      } catch {
        throw explained(error, about: entry.path)
      }
    }
    try writer.finish()

    unpacker.summary.isOpaque = paths.isOpaque
    unpacker.summary.dependsOnLowerLayers = paths.dependsOnLowerLayers
    return unpacker.summary
  }

  /// Tells the archive's faults from the host's.
  private static func explained(_ error: any Error, about path: EntryPath) -> ImageError {
    if let error = error as? SystemError, error.operation == TreeWriter.settingAttribute {
      return ImageError(
        .refused, "\(path.quoted): its extended attribute \(printable(error.object)) cannot be set: \(error.errno)")
    }
    if let errno = (error as? SystemError)?.errno,
      [ENAMETOOLONG, EINVAL, EMLINK, EEXIST, ENOENT].contains(errno.rawValue)
    {
      return ImageError(.refused, "\(path.quoted) cannot be created: \(errno)")
    }
    let failure = ImageError(error)
    return failure.kind == .refused ? failure.prefixed(path.quoted) : failure
  }

  private init(_ writer: TreeWriter, _ paths: LayerPaths, _ budget: ImageBudget) {
    self.writer = writer
    self.paths = paths
    self.budget = budget
  }

  private func add(_ entry: TarEntry, _ reader: TarReader) throws {
    try charge(entry.size)
    guard entry.path.components.count <= ImageLimits.pathDepth else {
      throw ImageError(.refused, "it is deeper than \(ImageLimits.pathDepth) levels")
    }
    guard let name = entry.path.components.last else {
      guard case .directory = entry.kind else { throw ImageError(.refused, "the root must be a directory") }
      try writer.makeDirectory(.root, entry.metadata)
      return
    }
    if name == Self.opaqueMarker { return try makeOpaque(entry.path.directory) }
    // Bookkeeping of AUFS in old images.
    if entry.path.components.contains(where: { $0.starts(with: Self.reservedPrefix) }) { return }
    if name.starts(with: Self.whiteoutPrefix) {
      return try hide(Array(name.dropFirst(Self.whiteoutPrefix.count)), in: entry.path.directory)
    }
    guard let parent = try paths.directory(entry.path.directory) else { return }
    try create(entry, at: parent.path.inTree.appending(name), in: parent.file, reader)
  }

  private func create(_ entry: TarEntry, at path: TreePath, in parent: OpenFile, _ reader: TarReader) throws {
    switch entry.kind {
    case .file:
      let file = try writer.makeFile(path)
      try reader.copy(entry, to: file.descriptor)
      try writer.apply(entry.metadata, to: file)

    case .directory:
      let existing = try parent.status(of: path.name)
      let directory = try writer.makeDirectory(path, entry.metadata)
      // What it replaces had hidden the lower layers' directory.
      if let existing, existing.kind != .directory { try directory.makeOpaque() }

    case .symbolicLink(let target): try writer.makeSymbolicLink(path, to: target, entry.metadata)
    case .hardLink(let target): try writer.makeHardLink(path, to: try linkTarget(try EntryPath(inArchive: target)))
    case .node(S_IFIFO, _): try writer.makePipe(path, entry.metadata)

    case .node(let type, let device):
      do throws(SystemError) {
        try writer.makeDevice(path, type: type, number: device, entry.metadata)
      } catch {
        // A system container cannot create devices. Images have them in /dev, which a task's own /dev covers.
        guard error.errno == .notPermitted else { throw error }
        try writer.makeWhiteout(path)
      }
    }
  }

  private func makeOpaque(_ path: EntryPath) throws {
    guard let directory = try paths.directory(path) else { return }
    // overlayfs ignores the mark on a layer's root.
    if directory.path.isEmpty { paths.isOpaque = true } else { try directory.file.makeOpaque() }
  }

  /// A whiteout applies to lower layers only, wherever it stands in the archive.
  private func hide(_ name: [UInt8], in path: EntryPath) throws {
    guard ![[], Array(".".utf8), EntryPath.parent].contains(name) else {
      throw ImageError(.refused, "it is a whiteout without a name")
    }
    guard let parent = try paths.directory(path, mustExist: true) else { return }

    let hidden = parent.path.inTree.appending(name)
    guard let existing = try parent.file.status(of: hidden.name) else { return try writer.makeWhiteout(hidden) }
    if existing.kind == .directory { try writer.existingDirectory(hidden).makeOpaque() }
  }

  /// Returns the path in this layer of the file that a hard link names.
  private func linkTarget(_ target: EntryPath) throws -> TreePath {
    let missing = ImageError(.refused, "it is a hard link to \(target.quoted), which is not a file of the image")
    guard let name = target.components.last, let home = try paths.directory(target.directory, mustExist: true)
    else { throw missing }

    let path = home.path.inTree.appending(name)
    if let status = try home.file.status(of: path.name) {
      guard status.kind != .directory, !status.isWhiteout else { throw missing }
      return path
    }

    // A link into a lower layer's directory would change that layer, which other images share.
    guard let lower = try paths.lowerEntry(EntryPath(components: home.path.components + [name])),
      lower.status.kind == .regular
    else { throw missing }
    try charge(Int64(clamping: lower.status.size))
    try writer.copyFile(try lower.parent.open(path.name, .readOnly), to: path)
    return path
  }

  private func charge(_ bytes: Int64) throws(ImageError) {
    try budget.charge(entryOf: bytes)
    summary.bytes += bytes
    summary.entries += 1
  }
}
