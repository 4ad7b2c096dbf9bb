internal import Async
internal import Glibc
public import Linux
internal import Locks

/// A node's images: pulls and loads them, shares their layers, and removes those that no task holds.
///
/// A holder, such as a task, has a lease on one image. Leases are files, so they outlive the agent. No method blocks
/// a thread of the cooperative pool, and pulls and loads end when their task is cancelled.
public final class ImageStore: Sendable {
  /// How images are pulled and kept.
  public let settings: ImageStoreSettings
  private let directory: String
  private let opened: Mutex<Catalog?> = Mutex(nil)
  private let pulls: SharedPulls = SharedPulls()
  private let uploads: ArchiveUploads = ArchiveUploads()
  private let claims: LayerClaims = LayerClaims()

  /// A store in a directory of its own, which is created by the first pull.
  public init(directory: String, settings: ImageStoreSettings) {
    self.directory = directory
    self.settings = settings
  }

  /// Returns an image from the cache or a registry. Concurrent callers with the same request share one download.
  /// - Parameters:
  ///   - holder: gets the lease. Nil for an operator's pull, which stays until it is pruned or the disk is too full.
  ///   - progress: called when a download begins and then every ten seconds.
  public func pull(
    _ request: PullRequest, holder: String?, progress: @escaping @Sendable (ImageProgress) -> Void = { _ in }
  ) async throws(ImageError) -> Image {
    var normalized = request
    if request.credentials?.isEmpty == true { normalized.credentials = nil }
    let request = normalized
    do throws(ImageError) {
      let cached = try await blocking { [self] () -> Image? in
        let catalog = try catalog()
        if let id = try catalog.image(withIDIn: request, settings) { return try catalog.lease(id, to: holder) }
        if request.policy != .always, let id = catalog.index.withLock({ $0.loadedImage(for: request.reference) }) {
          return try catalog.lease(id, to: holder)
        }
        guard let name = try CachedName(request, catalog, settings), name.suffices else { return nil }
        return try catalog.lease(name.id, to: holder)
      }
      if let cached { return cached }
      guard request.reference.id == nil else {
        throw ImageError(
          .notFound,
          "this node has no image with this id that the task may use, and an id cannot be pulled: load the image with "
            + "`serai image load -node-id <node> <file>`, or name it as repository@sha256:DIGEST")
      }
      let image: Image = try await lease(to: holder) {
        try await pulls.join(request, progress: progress) { [self] report in
          try await assemble(ProgressTracker(image: request.reference.description, report: report)) {
            try await RegistryPull(request, $0).run()
          }
        }
      }
      // An operator's pull takes the name from a loaded image; a job's does not.
      if holder == nil {
        try await blocking { [self] in
          let catalog: Catalog = try catalog()
          try catalog.index.withLock { try catalog.remove(loadedNames: [request.reference.description], in: &$0) }
        }
      }
      return image
    } catch {
      throw error.prefixed("pull \(request.reference)")
    }
  }

  /// Returns the image that a tag stood for at some time. A node that has none under the tag keeps it there, so that a later
  /// start does not depend on the registry.
  public func pull(
    _ request: PullRequest, at digest: String, holder: String, progress: @escaping @Sendable (ImageProgress) -> Void
  ) async throws(ImageError) -> Image {
    var pinned: PullRequest = request
    pinned.reference = try ImageReference(parsing: "\(request.reference)@\(digest)")
    pinned.fallbackDigest = nil
    if pinned.policy == .refresh { pinned.policy = .ifMissing }
    let image: Image = try await pull(pinned, holder: holder, progress: progress)
    _ = try await ifPresent { [reference = pinned.reference] catalog in
      let found: (id: String, name: NameRecord)? = catalog.index.withLock {
        $0.image(for: request.reference) == nil ? $0.image(for: reference) : nil
      }
      guard let id = found?.id, var name = found?.name else { return }
      name.name = request.reference.description
      // The registry was not asked about the tag.
      name.generation = 0
      try catalog.setName(name, of: id)
    }
    return image
  }

  /// The digest by which a tag has led to an image; nil if it did not come from a registry.
  public func digest(of image: Image, taggedAs reference: ImageReference) async -> String? {
    try? await ifPresent { catalog in
      guard let record = catalog.index.withLock({ $0.images[image.id.description]?.record }) else { return nil }
      return (record.names + record.formerNames).first { $0.name == reference.description }?.digest
    } ?? nil
  }

  /// What a tag stood for when it was last pulled; nil if it is not cached.
  public func cachedDigest(of reference: ImageReference) async -> String? {
    try? await ifPresent { $0.index.withLock { $0.image(for: reference)?.name.digest } } ?? nil
  }

  /// Whether an operator has loaded an image under this name.
  public func isLoaded(_ reference: ImageReference) async -> Bool {
    // A store that cannot be opened fails the pull that follows.
    (try? await ifPresent { $0.index.withLock { $0.loadedImage(for: reference) != nil } }) == true
  }

  /// Asks the registry what a tag stands for, and stores nothing. Nil for an image that an operator has loaded.
  public func lookUp(_ request: PullRequest) async throws(ImageError) -> String? {
    if request.policy != .always, await isLoaded(request.reference) { return nil }
    var request: PullRequest = request
    request.policy = .always
    return try await outcome {
      try await assemble(ProgressTracker(image: "") { _ in }) {
        try await RegistryPull(request, $0, onlyLooksUp: true).run()
      }
    }.mapError { $0.prefixed("look up \(request.reference)") }.get()
  }

  /// Returns the image in a Docker or OCI archive, which may be compressed. Pulls never find it by its name, so one
  /// job cannot replace another's image.
  /// - Parameter name: selects among several images.
  public func load(_ archive: OpenFile, name: String?, holder: String?) async throws(ImageError) -> Image {
    do throws(ImageError) {
      return try await lease(to: holder) {
        try await assemble(ProgressTracker(image: name ?? "") { _ in }) { assembly in
          let id: String = try await store(name, of: try await read(archive, for: assembly), assembly)
          let label = NameRecord(
            name: "archive:" + (name.map { printable($0) } ?? ContentDigest(parsing: id)?.short ?? id))
          try await blocking { try assembly.catalog.setName(label, of: id) }
          return id
        }
      }
    } catch {
      throw error.prefixed("load the image archive")
    }
  }

  /// Takes a part of an operator's archive, and after the last one loads its images under their names. Every job then
  /// gets them by these names, and they are never collected.
  /// - Parameter name: selects among several images, or renames the only one.
  /// - Returns: the images; none before the last part.
  public func load(_ part: ArchivePart, name: String?) async throws(ImageError) -> [ImageSummary] {
    do throws(ImageError) {
      let wanted: ImageReference? = try name.map { text throws(ImageError) in try ImageReference(parsing: text) }
      guard wanted?.digest == nil else { throw ImageError(.invalid, "its name cannot have a digest") }
      guard wanted?.id == nil else { throw ImageError(.invalid, "its name cannot be an id") }
      let whole: OpenFile? = try await blocking { [self] in
        try uploads.add(part, in: try catalog(), limits: settings.limits)
      }
      guard let whole else { return [] }
      var loaded: Set<String> = []
      _ = try await outcome {
        try await assemble(ProgressTracker(image: name ?? "") { _ in }) { assembly in
          let members: ImageArchive = try await read(whole, for: assembly)
          for (selector, names) in try await members.images(named: name) {
            let id: String = try await store(selector, of: members, assembly)
            try await blocking { try assembly.catalog.setLoadedNames(names.map(\.description), of: id) }
            loaded.insert(id)
          }
          return ""
        }
      }.get()
      return try await list().filter { loaded.contains($0.id) }
    } catch {
      throw error.prefixed("load the image archive")
    }
  }

  private func read(_ archive: OpenFile, for assembly: ImageAssembly) async throws -> ImageArchive {
    try await BlockingPool.shared.runCancellable { [settings] cancellation in
      try ImageArchive(archive, scratch: assembly.scratch, limits: settings.limits) {
        if cancellation.isCancelled { throw ImageError.cancelled }
      }
    }
  }

  /// Stores one image of an archive and returns its id.
  private func store(_ name: String?, of members: ImageArchive, _ assembly: ImageAssembly) async throws -> String {
    let selection: ImageArchive.Selection = try await members.select(name)
    let document: ConfigurationDocument = try await blocking {
      try ConfigurationDocument(parsing: selection.configuration)
    }
    try await assembly.store(document, layers: selection.layers, from: members)
    return document.id.description
  }

  /// The image that a holder has a lease on.
  public func image(heldBy holder: String) async -> Image? {
    try? await ifPresent { $0.image(heldBy: holder) } ?? nil
  }

  /// Returns when the layers that were pulled are on disk, or after `limit`.
  public func waitUntilSynced(for limit: Duration) async {
    let catalog: Catalog? = try? await ifPresent { $0 }
    await catalog?.waitUntilSynced(for: limit)
  }

  /// Ends a holder's lease, if it has one. A lease that cannot be removed stays in `holders`.
  public func release(holder: String) async {
    _ = try? await ifPresent { try $0.release(holder) }
  }

  /// Everybody who has a lease.
  public func holders() async throws(ImageError) -> [String] {
    try await ifPresent { catalog in catalog.index.withLock { Array($0.leases.keys) } } ?? []
  }

  /// All images, most recently used first.
  public func list() async throws(ImageError) -> [ImageSummary] {
    let all = try await ifPresent { catalog in catalog.index.withLock { $0.images.values.map($0.summary) } }
    return (all ?? []).sorted { $0.lastUsed > $1.lastUsed }
  }

  /// Removes the unused images that are too old, and more while the disk is too full.
  public func collectGarbage() async throws(ImageError) -> RemovedImages {
    try await ifPresent { [self] in
      uploads.removeIdle()
      return try $0.collect(settings)
    } ?? RemovedImages()
  }

  /// Removes all images that nobody holds, those that an operator loaded only if asked to.
  public func prune(includingLoaded: Bool = false) async throws(ImageError) -> RemovedImages {
    try await ifPresent { try $0.prune(includingLoaded: includingLoaded) } ?? RemovedImages()
  }

  /// Obtains an image and leases it. Garbage collection can come between the two, and then it is obtained again.
  private func lease(to holder: String?, obtain: () async throws -> String) async throws(ImageError) -> Image {
    for _ in 0..<3 {
      let id = try await outcome(of: obtain).get()
      if let image = try await blocking({ [self] in try catalog().lease(id, to: holder) }) { return image }
    }
    throw ImageError(.temporary, "it was removed again before it could be used: is the disk nearly full?")
  }

  /// Runs one pull or load in a temporary directory. If the disk fills, it runs once more after unused images went.
  private func assemble(_ tracker: ProgressTracker, _ body: (ImageAssembly) async throws -> String) async throws
    -> String
  {
    guard geteuid() == 0 else { throw ImageError(.system, "unpacking an image needs an agent that runs as root") }
    let catalog = try await blocking { [self] in try self.catalog() }
    func attempt() async throws(ImageError) -> String {
      let scratch = try await blocking { try catalog.beginPull() }
      let assembly = ImageAssembly(
        catalog: catalog, settings: settings, claims: claims, tracker: tracker, scratch: scratch)
      let result = await outcome { try await body(assembly) }
      try await blocking { catalog.endPull(scratch) }
      return try result.get()
    }
    do throws(ImageError) {
      return try await attempt()
    } catch {
      guard error.kind == .noSpace, settings.removesUnusedImages, try await !prune().images.isEmpty else { throw error }
      return try await attempt()
    }
  }

  /// Runs blocking work on the store; nil on a node that has never had an image.
  private func ifPresent<Value: Sendable>(
    _ body: @escaping @Sendable (Catalog) throws -> Value
  ) async throws(ImageError) -> Value? {
    try await blocking { [self] in Files.exists(directory) ? try body(try catalog()) : nil }
  }

  /// Blocks.
  private func catalog() throws -> Catalog {
    try opened.withLock { opened in
      let catalog = try opened ?? Catalog(directory: directory)
      opened = catalog
      return catalog
    }
  }
}
