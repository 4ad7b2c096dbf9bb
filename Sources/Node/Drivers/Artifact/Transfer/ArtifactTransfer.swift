internal import AWS
internal import BaseEncoding
internal import Digests
internal import FileTrees
internal import HTTP
internal import Linux

/// One attempt at an artifact: download, verify, unpack. It blocks, so it runs on a thread of its own.
struct ArtifactTransfer {
  private let request: ArtifactRequest
  private let source: ArtifactSource
  private let context: FetchContext
  private let directory: ArtifactDirectory
  /// The name of the file that is made, unless the artifact is a tree.
  private let name: EntryPath

  private static let maximumChecksumListBytes: Int = 1 << 20
  /// Room for the header and padding of one entry of a tar file.
  private static let tarEntryBytes: Int64 = 16 << 10

  /// Checks the request and makes the destination directory.
  init(
    _ request: ArtifactRequest, _ limits: ArtifactLimits, isCancelled: @escaping @Sendable () -> Bool
  ) throws(ArtifactError) {
    self.request = request
    source = try ArtifactSource(request.source, options: request.options, mode: request.mode)
    context = FetchContext(
      what: "artifact \(source.label)", limits: limits, isInsecure: request.isInsecure, isCancelled: isCancelled)
    let destination = EntryPath(request.destination)
    if destination.leavesRoot {
      throw ArtifactError(.invalid, "artifact destination \"\(request.destination)\" must not contain \"..\"")
    }
    if request.mode == .file, destination.isEmpty {
      throw ArtifactError(.invalid, "artifact destination \"\(request.destination)\" names no file")
    }

    // A nameless file becomes the destination, as on Nomad. In a directory such as `local/` it gets a default name.
    let isNameless = request.mode == .any && source.isNameless
    let isFile = request.mode == .file || (isNameless && !Self.isDirectory(destination, in: request.directory))
    name = isFile ? destination.name : EntryPath(source.fileName)
    directory = try ArtifactDirectory(
      isFile ? destination.directory : destination, in: request.directory, owner: request.owner)
  }

  private static func isDirectory(_ path: EntryPath, in base: String) -> Bool {
    // Opening fails if nothing is there, or something else.
    (try? OpenFile(.open(base, .directory)).open(path.inTree, .directory)) != nil
  }

  /// - Parameter role: see `InstanceRole`.
  func run(role: Result<AWSCredentials?, AWSError>) throws(ArtifactError) {
    switch source.origin {
    case .http(let url):
      try requireFileToSuffice()
      try unpack(try download { sink throws(ArtifactError) in try get(url, into: sink) })
    case .hostFile(let path):
      try requireFileToSuffice()
      let file = try context.open(hostPath: path, as: .regular)
      try unpack(try download(limit: .max) { sink throws(ArtifactError) in try context.read(file, into: sink) })
    case .git(let repository): try clone(repository)
    case .objectStore(let location): try fetch(from: try ObjectStore(location, context, role: role))
    }
  }

  // MARK: - Trees

  /// Whether the request can be met only by a tree that is not an archive.
  private var wantsDirectory: Bool {
    source.packing != .archive && (request.mode == .directory || !source.subdirectory.isEmpty)
  }

  private func requireFileToSuffice() throws(ArtifactError) {
    guard wantsDirectory else { return }
    let problem =
      source.subdirectory.isEmpty
      ? " and mode = \"dir\" asks for one: set mode = \"file\" or options.archive"
      : ": nothing of it can be picked with //"
    throw ArtifactError(.invalid, "\(source.remoteName) is no archive\(problem)")
  }

  private func refuseChecksumOfDirectory() throws(ArtifactError) {
    guard source.checksum != nil else { return }
    throw ArtifactError(
      .invalid, "\(context.what): a directory has no checksum: remove the option, or fetch an archive")
  }

  private func writer(_ search: SubdirectorySearch, maximumEntries: Int = .max) throws(ArtifactError) -> Extraction {
    Extraction(
      into: directory, root: try search.result(context.what), onlyFile: request.mode == .file ? name : nil,
      maximumEntries: maximumEntries, context)
  }

  private func clone(_ repository: GitRepository) throws(ArtifactError) {
    try refuseChecksumOfDirectory()
    let sandbox = try GitSandbox(in: request.directory, repository: repository.hostPath, context)
    defer { sandbox.remove() }
    let tree = try GitClone(repository, in: sandbox, context).run()
    var search = SubdirectorySearch(source.subdirectory)
    if !search.isSettled {
      try context.walk(tree) { entry, _ in
        if entry.path.components.first != Array(".git".utf8) { search.consider(entry.path) }
      }
    }
    var writer = try writer(search)
    try context.walk(tree) { entry, _ throws(ArtifactError) in
      try writer.add(entry) { sink throws(ArtifactError) in
        try context.read(try context.open(entry, in: tree), into: sink)
      }
    }
    try writer.finish()
  }

  /// Fetches the object of the key, or else all objects below it.
  private func fetch(from store: ObjectStore) throws(ArtifactError) {
    let key = store.location.key
    let isPrefix = key.isEmpty || key.hasSuffix("/")
    var absence = context.refusal("there are no objects below \"\(key)\"")
    if !isPrefix, !wantsDirectory {
      var isAbsent = false
      do throws(ArtifactError) {
        return try unpack(
          try download { sink throws(ArtifactError) in
            guard let error = try store.read(key, into: sink) else { return }
            isAbsent = true
            throw error
          })
      } catch {
        guard isAbsent, request.mode == .any, source.packing == .none, source.checksum == nil else { throw error }
        absence = error
      }
    }
    try refuseChecksumOfDirectory()
    let prefix = isPrefix ? key : key + "/"
    let objects = try store.keys(prefix: prefix).lazy.map { key in
      let kind: TreeEntry.Kind = key.hasSuffix("/") ? .directory : .file
      let path = EntryPath(bytes: Array(key.utf8.dropFirst(prefix.utf8.count)))
      return (key: key, entry: TreeEntry(path: path, kind: kind, permissions: key.hasSuffix("/") ? 0o755 : 0o644))
    }
    guard !objects.isEmpty else { throw absence }
    var search = SubdirectorySearch(source.subdirectory)
    for object in objects { search.consider(object.entry.path) }
    var writer = try writer(search)
    for object in objects {
      try writer.add(object.entry) { sink throws(ArtifactError) in
        if let error = try store.read(object.key, into: sink) { throw error }
      }
    }
    try writer.finish()
  }

  // MARK: - Single downloads

  /// A verified download under a temporary name in the destination; the name is removed when this goes.
  private final class Download {
    let name: EntryPath
    let file: OpenFile
    private let directory: ArtifactDirectory

    /// Every attempt uses the same name, so it replaces what a killed agent left behind.
    init(of target: EntryPath, in directory: ArtifactDirectory, _ what: String) throws(ArtifactError) {
      self.directory = directory
      name = EntryPath(".\(String(decoding: target.bytes.prefix(200), as: UTF8.self)).part")
      file = try directory.makeFile(name, what)
    }

    deinit { directory.remove(name) }
  }

  private func download(
    limit: Int64? = nil, _ content: (Extraction.Sink) throws(ArtifactError) -> Void
  ) throws(ArtifactError) -> Download {
    let expected = try expectedDigest()
    var digest: Digest
    do throws(DigestUnavailable) {
      digest = try Digest(expected?.algorithm ?? .sha256)
    } catch {
      throw ArtifactError(.system, "\(context.what): \(error)")
    }
    let download = try Download(of: name, in: directory, context.what)
    let limit = limit ?? context.limits.downloadBytes
    var total: Int64 = 0
    try content { bytes throws(ArtifactError) in
      total += Int64(bytes.count)
      guard total <= limit else { throw context.tooLarge(limit, isUnpacked: false) }
      if expected != nil { digest.add(bytes) }
      try context.append(bytes, to: download.file)
    }
    let found = digest.value()
    if let expected, expected.bytes != found {
      throw context.refusal(
        "the checksum does not match: expected \(Base16.text(expected.bytes)), what came has \(Base16.text(found))")
    }
    return download
  }

  private func unpack(_ download: Download) throws(ArtifactError) {
    defer { withExtendedLifetime(download) {} }
    switch source.packing {
    case .none:
      try directory.finish(download.file, as: TreeEntry(path: name, kind: .file, permissions: 0o644), context.what)
      try directory.replace(name, bySibling: download.name, context.what)
    case .archive: try unpackArchive(download.file)
    case .compressed(let format):
      var writer = try writer(SubdirectorySearch(EntryPath("")))
      try writer.add(TreeEntry(path: name, kind: .file, permissions: 0o644)) { sink throws(ArtifactError) in
        try ArchiveReader.decompress(download.file, from: format, context, into: sink)
      }
    }
  }

  private func unpackArchive(_ file: OpenFile) throws(ArtifactError) {
    if ArchiveReader.isCompressed(file, as: .gzip) { try verifyGzip(file) }
    var search = SubdirectorySearch(source.subdirectory)
    if !search.isSettled {
      let reader = try ArchiveReader(file, context)
      while !search.isSettled, let entry = try reader.next() { search.consider(entry.path) }
    }
    var writer = try writer(search, maximumEntries: context.limits.files)
    let reader = try ArchiveReader(file, context)
    while let entry = try reader.next() {
      try writer.add(entry) { sink throws(ArtifactError) in try reader.read(into: sink) }
    }
    try writer.finish()
  }

  /// Checks the CRC before anything is unpacked. It gives up early on an archive that cannot fit anyway.
  private func verifyGzip(_ file: OpenFile) throws(ArtifactError) {
    let limits = context.limits
    let overhead = (Int64(Int32(clamping: limits.files)) + 1) * Self.tarEntryBytes
    var total = -overhead
    try ArchiveReader.decompress(file, from: .gzip, context) { bytes throws(ArtifactError) in
      total += Int64(bytes.count)
      if source.subdirectory.isEmpty, total > limits.unpackedBytes {
        throw context.tooLarge(limits.unpackedBytes, isUnpacked: true)
      }
    }
  }

  /// The digest that the download must have; a list of checksums is fetched first.
  private func expectedDigest() throws(ArtifactError) -> (algorithm: DigestAlgorithm, bytes: [UInt8])? {
    guard let checksum = source.checksum else { return nil }
    switch checksum.expectation {
    case .digest(let algorithm, let bytes): return (algorithm, bytes)
    case .listed(let url):
      guard url.hasPrefix("http://") || url.hasPrefix("https://") else {
        throw ArtifactError(.invalid, "artifact checksum \"file:\(url)\": only http and https are fetched")
      }
      var bytes: [UInt8] = []
      try get(url.escapedForURL) { more throws(ArtifactError) in
        bytes += more
        if bytes.count > Self.maximumChecksumListBytes { throw context.refusal("the list of checksums is too long") }
      }
      let list = String(decoding: bytes, as: UTF8.self)
      let found = Checksum.find(source.remoteName, inList: list) ?? Checksum.find(source.fileName, inList: list)
      guard case .digest(let algorithm, let digest)? = found?.expectation else {
        throw ArtifactError(.refused, "\(url) has no checksum of \(source.remoteName)")
      }
      return (algorithm, digest)
    }
  }

  private func get(_ url: String, into sink: Extraction.Sink) throws(ArtifactError) {
    var get = HTTPClientRequest(url: url, timeout: context.limits.timeout)
    for (name, value) in request.headers.sorted(by: { $0.key < $1.key }) { get.headers.append(name, value) }
    get.maxRedirects = 10
    // Servers name the encoding for a .tar.gz too, which is unpacked as it comes.
    let isPlain: Bool = if case .none = source.packing { true } else { false }
    if let rejection = try HTTPDownload.run(get, context, decodes: isPlain, into: sink) {
      throw rejection.error(context)
    }
  }
}
