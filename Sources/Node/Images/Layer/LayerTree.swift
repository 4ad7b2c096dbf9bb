internal import Artifact
internal import Glibc
internal import Linux

/// The directories of a layer that is being unpacked, seen on top of the layers below it.
///
/// Most archives list every parent directory, and their layers are the same wherever they are stacked. Others rely on
/// lower layers for a parent's owner and mode, for a symbolic link in a path or for the target of a hard link. Only
/// those wait for the lower layers.
///
/// The kernel never follows a link here: links are resolved as text, with the layer as the root.
final class LayerTree {
  let root: OpenFile
  /// Whether the layer hides all layers below it.
  var isOpaque: Bool = false
  private let budget: ImageBudget
  private let waitForLowerLayers: () throws -> [String]
  /// Highest first; nil until they are needed.
  private var lowerLayers: [OpenFile]?

  private static let mostLinks: Int = 40

  /// - Parameter lowerLayers: blocks until they are unpacked and returns their directories, lowest first.
  init(root: String, budget: ImageBudget, lowerLayers: @escaping () throws -> [String]) throws {
    self.root = OpenFile(try FileDescriptor.open(root, [.directory, .noFollow]))
    self.budget = budget
    waitForLowerLayers = lowerLayers
  }

  /// Whether the result is valid only on top of these lower layers.
  var dependsOnLowerLayers: Bool { lowerLayers != nil }

  /// Opens a directory, making what is missing, and returns its path without links.
  /// - Parameter mustExist: return nil instead of making a directory that no layer has.
  func directory(_ path: EntryPath, mustExist: Bool = false) throws -> (file: OpenFile, path: EntryPath)? {
    if path.isEmpty { return (root, path) }
    if let file = try? root.open(path.bytes) { return (file, path) }
    var pending = path.components[...]
    var walked: [(file: OpenFile, name: [UInt8])] = []
    var links = 0
    while let name = pending.popFirst() {
      if name == EntryPath.parent {
        _ = walked.popLast()
        continue
      }
      let parent = walked.last?.file ?? root
      let here = EntryPath(components: walked.map(\.name) + [name])
      let own = try parent.status(of: name)
      let found = try own.map { (parent: parent, status: $0) } ?? lowerEntry(here)
      if let found, found.status.kind == .symbolicLink {
        links += 1
        guard links <= Self.mostLinks else { throw ImageError(.refused, "its path has too many symbolic links") }
        let target = try found.parent.descriptor.readExactLink(ExactPath(bytes: name)).utf8
        if target.first == UInt8(ascii: "/") { walked = [] }
        pending = (EntryPath(bytes: target).components + pending)[...]
        continue
      }
      guard walked.count < ImageLimits.pathDepth else { throw ImageError(.refused, "its path is too deep") }
      if own?.kind != .directory {
        let model = found?.status.kind == .directory ? try found?.parent.open(name) : nil
        if mustExist, model == nil { return nil }
        if let own, !own.isWhiteout { throw ImageError(.refused, "\(here.quoted) is not a directory") }
        try makeDirectory(name, in: parent, like: model, replacingWhiteout: own != nil)
      }
      walked.append((try parent.open(name), name))
    }
    return (walked.last?.file ?? root, EntryPath(components: walked.map(\.name)))
  }

  /// What the lower layers show at a path without links that this layer does not have, by the rules of overlayfs.
  func lowerEntry(_ path: EntryPath) throws -> (parent: OpenFile, status: FileStatus)? {
    if isOpaque { return nil }
    let layers =
      try lowerLayers ?? waitForLowerLayers().reversed().map { OpenFile(try FileDescriptor.open($0, .directory)) }
    lowerLayers = layers
    for layer in [root] + layers {
      var (directory, hidesLower) = (layer, false)
      for (index, name) in path.components.enumerated() {
        guard let status = try directory.status(of: name) else { break }
        if index == path.components.count - 1 { return status.isWhiteout ? nil : (directory, status) }
        guard status.kind == .directory else { return nil }
        directory = try directory.open(name)
        if try directory.isOpaque { hidesLower = true }
      }
      if hidesLower { return nil }
    }
    return nil
  }

  private func makeDirectory(_ name: [UInt8], in parent: OpenFile, like model: OpenFile?, replacingWhiteout: Bool)
    throws
  {
    try budget.charge(entryOf: 0)
    try parent.keepingTime {
      if replacingWhiteout { try parent.descriptor.remove(ExactPath(bytes: name)) }
      try parent.call("mkdir", name) { mkdirat($0, $1, 0o700) }
    }
    let made = try parent.open(name)
    if replacingWhiteout { try made.makeOpaque() }
    try made.apply(try model?.metadata() ?? FileMetadata())
  }
}
