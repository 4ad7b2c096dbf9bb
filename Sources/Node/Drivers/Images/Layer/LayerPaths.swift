internal import Artifact
internal import FileTrees
internal import Linux

/// Resolves the paths of a layer that is being unpacked, seen on top of the layers below it.
///
/// Most archives list every parent directory, and their layers are the same wherever they are stacked. Others rely on
/// lower layers for a parent's owner and mode, for a symbolic link in a path or for the target of a hard link. Only
/// those wait for the lower layers.
///
/// The kernel never follows a link here: links are resolved as text, with the layer as the root.
final class LayerPaths {
  private let writer: TreeWriter
  private var root: OpenFile { writer.root }
  /// Whether the layer hides all layers below it.
  var isOpaque: Bool = false
  private let budget: ImageBudget
  private let waitForLowerLayers: () throws -> [String]
  /// Highest first; nil until they are needed.
  private var lowerLayers: [OpenFile]?
  /// Names that may still be looked up. Each path adds to it by its length, so links cannot multiply a layer's cost.
  private var steps: Int = 20_000

  private static let mostLinks: Int = 40
  private static let stepsPerPath: Int = 64

  /// - Parameter lowerLayers: blocks until they are unpacked and returns their directories, lowest first.
  init(writer: TreeWriter, budget: ImageBudget, lowerLayers: @escaping () throws -> [String]) {
    self.writer = writer
    self.budget = budget
    waitForLowerLayers = lowerLayers
  }

  /// Whether the result is valid only on top of these lower layers.
  var dependsOnLowerLayers: Bool { lowerLayers != nil }

  /// Opens a directory, making what is missing, and returns its path without links.
  /// - Parameter mustExist: return nil instead of making a directory that no layer has.
  func directory(_ path: EntryPath, mustExist: Bool = false) throws -> (file: OpenFile, path: EntryPath)? {
    if path.isEmpty { return (root, path) }
    if let file = try? writer.existingDirectory(path.inTree) { return (file, path) }

    // The path has a link, or this layer lacks a part of it.
    steps += Self.stepsPerPath + 2 * path.components.count
    var pending: ArraySlice<[UInt8]> = path.components[...]
    var walked: [(file: OpenFile, name: [UInt8])] = []
    // The lower layers' directories at the place that `walked` leads to; nil until they are needed.
    var below: [OpenFile]?
    var links: Int = 0
    while let name = pending.popFirst() {
      try spend(1)
      if name == EntryPath.parent {
        (_, below) = (walked.popLast(), nil)
        continue
      }
      let parent: OpenFile = walked.last?.file ?? root
      let own: FileStatus? = try parent.status(of: TreePath(bytes: name))
      if own == nil, below == nil {
        try spend(walked.count)
        below = try lowerDirectories(at: walked.map(\.name))
      }
      let found = try own.map { (parent: parent, status: $0) } ?? Self.entry(name, in: below ?? [])
      if let found, found.status.kind == .symbolicLink {
        links += 1
        guard links <= Self.mostLinks else { throw ImageError(.refused, "its path has too many symbolic links") }
        let target = try found.parent.descriptor.readExactLink(ExactPath(bytes: name)).utf8
        if target.first == UInt8(ascii: "/") { (walked, below) = ([], nil) }
        pending = (EntryPath(bytes: target).components + pending)[...]
        continue
      }
      guard walked.count < ImageLimits.pathDepth else { throw ImageError(.refused, "its path is too deep") }
      if own?.kind != .directory {
        let model = found?.status.kind == .directory ? try found?.parent.open(TreePath(bytes: name), .directory) : nil
        if mustExist, model == nil { return nil }
        let place = EntryPath(components: walked.map(\.name) + [name])
        if let own, !own.isWhiteout {
          throw ImageError(.refused, "\(place.quoted) is not a directory")
        }
        try makeDirectory(place, like: model, replacingWhiteout: own != nil)
      }
      let entered: OpenFile = try parent.open(TreePath(bytes: name), .directory)
      walked.append((entered, name))
      if let above = below, !above.isEmpty { below = try entered.isOpaque ? [] : Self.directories(name, in: above) }
    }
    return (walked.last?.file ?? root, EntryPath(components: walked.map(\.name)))
  }

  /// What the lower layers show at a path without links whose directory this layer has, by the rules of overlayfs.
  func lowerEntry(_ path: EntryPath) throws -> (parent: OpenFile, status: FileStatus)? {
    guard let name = path.components.last else { return nil }
    return try Self.entry(name, in: try lowerDirectories(at: path.directory.components))
  }

  /// The directories of lower layers that are merged with one of this layer, highest first.
  private func lowerDirectories(at components: [[UInt8]]) throws -> [OpenFile] {
    if isOpaque { return [] }
    var merged: [OpenFile] =
      try lowerLayers ?? waitForLowerLayers().reversed().map { OpenFile(try FileDescriptor.open($0, .directory)) }
    lowerLayers = merged
    var own: OpenFile = root
    for name in components where !merged.isEmpty {
      own = try own.open(TreePath(bytes: name), .directory)
      merged = try own.isOpaque ? [] : Self.directories(name, in: merged)
    }
    return merged
  }

  /// The subdirectories of that name that are merged: down to an opaque one, or to something else of that name.
  private static func directories(_ name: [UInt8], in parents: [OpenFile]) throws -> [OpenFile] {
    var merged: [OpenFile] = []
    for parent in parents {
      guard let status = try parent.status(of: TreePath(bytes: name)) else { continue }
      guard status.kind == .directory else { break }
      let directory: OpenFile = try parent.open(TreePath(bytes: name), .directory)
      merged.append(directory)
      if try directory.isOpaque { break }
    }
    return merged
  }

  private static func entry(_ name: [UInt8], in parents: [OpenFile]) throws -> (parent: OpenFile, status: FileStatus)? {
    for parent in parents {
      if let status = try parent.status(of: TreePath(bytes: name)) { return status.isWhiteout ? nil : (parent, status) }
    }
    return nil
  }

  private func spend(_ count: Int) throws(ImageError) {
    steps -= count
    if steps < 0 { throw ImageError(.refused, "the layer's paths take too many detours through symbolic links") }
  }

  private func makeDirectory(_ path: EntryPath, like model: OpenFile?, replacingWhiteout: Bool) throws {
    try budget.charge(entryOf: 0)
    let made = try writer.makeDirectory(path.inTree, try model.map(FileMetadata.init(of:)) ?? .unlistedDirectory)
    if replacingWhiteout { try made.makeOpaque() }
  }
}
