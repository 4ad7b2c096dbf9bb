internal import Artifact
internal import Async
internal import Codec
internal import Digests
internal import FileTrees
internal import Linux

/// The members of a file written by `docker save` or in OCI's image layout, copied to temporary files: the manifest
/// may come last, and the file may be compressed or change while it is read.
struct ImageArchive: BlobSource {
  private struct Member: Sendable {
    var file: String
    var blob: Descriptor
  }

  /// One image of the archive.
  struct Selection: Sendable {
    var configuration: [UInt8]
    var layers: [Descriptor]
  }

  private var members: [TreePath: Member] = [:]
  private var links: [TreePath: TreePath] = [:]

  /// Blocks.
  /// - Parameter checkCancellation: called for every chunk.
  init(_ file: OpenFile, scratch: String, limits: ImageLimits, checkCancellation: @escaping () throws -> Void) throws {
    guard try file.descriptor.status().kind == .regular else { throw ImageError(.invalid, "it is not a regular file") }
    var offset: Int64 = 0
    let content = try Decompressor.decompressing {
      let chunk = try file.descriptor.read(upTo: ChunkQueue.chunkBytes, at: offset)
      offset += Int64(chunk.count)
      return chunk
    }
    let directory = OpenFile(try FileDescriptor.open(scratch, .directory))
    let reader = try TarReader {
      try checkCancellation()
      try directory.checkFreeSpace()
      return try content()
    }
    let budget = ImageBudget(limits)
    var count = 0
    while let entry = try reader.next() {
      count += 1
      guard count <= ImageLimits.archiveMembers else {
        throw ImageError(.refused, "it has more than \(ImageLimits.archiveMembers) members: is it an image archive?")
      }
      try budget.charge(bytes: entry.size, entries: 0)
      switch entry.kind {
      case .file:
        members[try Self.key(entry.path.bytes)] = try Self.copy(entry, reader, to: "\(scratch)/member-\(count)")
      case .hardLink(let target): links[try Self.key(entry.path.bytes)] = try Self.key(target)
      case .symbolicLink(let target):
        links[try Self.key(entry.path.bytes)] = try Self.key(entry.path.directory.bytes + Array("/".utf8) + target)
      case .directory, .node: continue
      }
    }
  }

  /// The paths of all members stay in memory, so they must be short.
  private static func key(_ bytes: [UInt8]) throws(ImageError) -> TreePath {
    let path = try EntryPath(inArchive: bytes)
    guard bytes.count <= ImageLimits.archiveMemberPathBytes else {
      throw ImageError(.refused, "\(path.quoted) is longer than \(ImageLimits.archiveMemberPathBytes) bytes")
    }
    return path.inTree
  }

  private static func copy(_ entry: TarEntry, _ reader: TarReader, to path: String) throws -> Member {
    let file = try FileDescriptor.open(path, [.readWrite, .create, .exclusive])
    try reader.copy(entry, to: file)
    var digest = try Digest(.sha256)
    while case let chunk = try file.read(upTo: ChunkQueue.chunkBytes), !chunk.isEmpty { digest.add(chunk) }
    return Member(file: path, blob: Descriptor(digest: ContentDigest(.sha256, value: digest.value()), size: entry.size))
  }

  /// The image with a name, or the only one.
  func select(_ name: String?) async throws -> Selection {
    if members[TreePath("manifest.json")] != nil {
      let entries = try parseJSON(try await document("manifest.json"), "manifest.json").arrayValue ?? []
      let entry = try Self.choose(name, among: entries, names: Self.names)
      let layers = try (entry[0]["Layers"]?.arrayValue ?? []).map { try member($0.stringValue ?? "").blob }
      return Selection(configuration: try await document(entry[0]["Config"]?.stringValue ?? ""), layers: layers)
    }
    guard members[TreePath("index.json")] != nil else {
      throw ImageError(.refused, "it has neither manifest.json nor index.json: make it with `docker save` or skopeo")
    }
    let entries = try parseJSON(try await document("index.json"), "index.json")["manifests"]?.arrayValue ?? []
    let chosen = try Self.choose(name, among: entries, names: Self.names)
    let manifest = try await ManifestDocument.index(ImageIndex(chosen)).resolve { try await document(Self.path($0)) }
    let configuration = try await document(Self.path(manifest.configuration))
    try manifest.configuration.digest.verify(configuration, of: "the image's configuration")
    for layer in manifest.layers where layer.digest.algorithm == .sha256 {
      try layer.digest.verify(try member(Self.path(layer)).blob.digest, of: "a layer")
    }
    return Selection(configuration: configuration, layers: manifest.layers)
  }

  /// What to `select` for each image that has a name, with its names.
  /// - Parameter name: the one image to take, under this name.
  func images(named name: String?) async throws -> [(selector: String?, names: [ImageReference])] {
    let isDockers: Bool = members[TreePath("manifest.json")] != nil
    // `select` says what such an archive lacks.
    guard isDockers || members[TreePath("index.json")] != nil else { return [(nil, [])] }
    let file: String = isDockers ? "manifest.json" : "index.json"
    let list: JSONValue = try parseJSON(try await document(file), file)
    let all: [[String]] = ((isDockers ? list : list["manifests"])?.arrayValue ?? []).map(Self.names)
    if let name { return [(Set(all).count == 1 ? nil : name, [try ImageReference(parsing: name)])] }
    var (found, seen): ([(selector: String?, names: [ImageReference])], Set<[String]>) = ([], [])
    for texts in all where seen.insert(texts).inserted {
      // OCI layouts often have only the tag as the name.
      let full: [String] = texts.filter { $0.utf8.contains(where: "/:".utf8.contains) }
      let names: [ImageReference] = full.compactMap { try? ImageReference(parsing: $0) }
      if !names.isEmpty { found.append((full.first, names)) }
    }
    guard !found.isEmpty else { throw ImageError(.invalid, "it names no image: give one with -name") }
    return found
  }

  /// The names of an entry of manifest.json or index.json.
  private static func names(of entry: JSONValue) -> [String] {
    entry["RepoTags"]?.arrayValue?.compactMap(\.stringValue)
      ?? ["io.containerd.image.name", "org.opencontainers.image.ref.name"].compactMap {
        entry["annotations"]?[$0]?.stringValue
      }
  }

  /// The entries, at least one, that have a name. They may differ by platform.
  private static func choose(
    _ name: String?, among entries: [JSONValue], names: (JSONValue) -> [String]
  ) throws(ImageError) -> [JSONValue] {
    let wanted = name.flatMap { try? ImageReference(parsing: $0) }
    let matching = entries.filter { entry in
      // Docker's archives name the file of an image's configuration after its id.
      if let digits = wanted?.id?.after("sha256:"), let file = entry["Config"]?.stringValue?.byteSplit("/").last {
        return (file.after("sha256:") ?? file).hasPrefix(digits)
      }
      // Podman and buildah put "localhost/" before the name of an image that they built.
      if let name, names(entry).contains(where: ["localhost/\(name)", "localhost/\(name):latest"].contains) {
        return true
      }
      return names(entry).contains { $0 == name || (wanted != nil && (try? ImageReference(parsing: $0)) == wanted) }
    }
    if !matching.isEmpty { return matching }
    // OCI layouts often have only the tag as the name.
    let tagged = entries.filter { entry in names(entry).contains { $0 == wanted?.tag } }
    if !tagged.isEmpty { return tagged }
    let all = Set(entries.map(names))
    if all.count == 1, name == nil || all == [[]] { return entries }
    let list = printable(all.joined().sorted().joined(separator: ", "))
    let problem = name.map { "it has no image \"\(printable($0))\"" } ?? "it does not have exactly one image"
    throw ImageError(.notFound, "\(problem); name one of: \(list)")
  }

  private static func path(_ blob: Descriptor) -> String {
    "blobs/\(blob.digest.algorithm.rawValue)/\(blob.digest.hex)"
  }

  private func member(_ name: String) throws(ImageError) -> Member {
    let path = try EntryPath(inArchive: Array(name.utf8))
    guard let member = members[path.inTree] ?? links[path.inTree].flatMap({ members[$0] }) else {
      throw ImageError(.refused, "it lacks its member \(path.quoted)")
    }
    return member
  }

  private func document(_ name: String) async throws -> [UInt8] {
    let member = try member(name)
    guard member.blob.size <= ImageLimits.configurationBytes else {
      throw ImageError(.refused, "\(printable(name)) is larger than \(ImageLimits.configurationBytes >> 20) MiB")
    }
    return try await blocking { try Files.read(member.file) }
  }

  // MARK: - BlobSource

  var name: String { "archive" }

  var isPublic: Bool { false }

  func origin(of blob: Descriptor) -> String { "archive@\(blob.digest)" }

  func provides(_ blob: Descriptor, knownFrom origins: [String]) async -> Bool {
    members.values.contains { $0.blob.digest == blob.digest } && origins.contains { $0.hasSuffix("@\(blob.digest)") }
  }

  func read(_ blob: Descriptor, into queue: ChunkQueue) async throws {
    if blob.size == 0 { return }
    let member = try members.values.first { $0.blob.digest == blob.digest } ?? member(Self.path(blob))
    // The first stage of a `LayerPipeline`: it waits for the second.
    try await DetachedThread.run(named: "image-read") {
      let file = try FileDescriptor.open(member.file)
      while case let chunk = try file.read(upTo: ChunkQueue.chunkBytes), !chunk.isEmpty { try queue.push(chunk) }
    }
  }
}
