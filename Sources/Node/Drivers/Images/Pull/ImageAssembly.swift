internal import Async
internal import Linux
internal import Locks

/// Where an image's layers come from: a repository or an archive.
protocol BlobSource: Sendable {
  /// Sources of one name take turns at a layer instead of fetching it twice.
  var name: String { get }
  /// Whether anybody could have read what it has served.
  var isPublic: Bool { get async }
  /// What a layer's record remembers about this source.
  func origin(of blob: Descriptor) -> String
  /// Whether it certainly has a blob that the store got from these origins.
  func provides(_ blob: Descriptor, knownFrom origins: [String]) async -> Bool
  func read(_ blob: Descriptor, into queue: ChunkQueue) async throws
}

/// Lets one pull at a time work on a layer.
final class LayerClaims: Sendable {
  private let claimed: Mutex<Set<String>> = Mutex([])
  private let released: Signal = Signal()

  func claim(_ key: String) async throws(ImageError) {
    guard await released.wait(until: { claimed.withLock { $0.insert(key).inserted } }) else { throw .cancelled }
  }

  func release(_ key: String) {
    _ = claimed.withLock { $0.remove(key) }
    released.notify()
  }
}

/// Brings the layers of one image into the store, several at a time, and then records the image.
struct ImageAssembly: Sendable {
  let catalog: Catalog
  let settings: ImageStoreSettings
  let claims: LayerClaims
  let tracker: ProgressTracker
  /// This pull's temporary directory.
  let scratch: String

  /// One layer of the image, for which higher ones may wait.
  private final class Slot: Sendable {
    let number: Int
    let blob: Descriptor
    let diffID: ContentDigest
    /// The key of this layer on exactly the layers below it.
    let stackedKey: String
    let result: Mutex<(key: String, isOpaque: Bool)?> = Mutex(nil)
    let ended: Semaphore = Semaphore()

    init(number: Int, blob: Descriptor, diffID: ContentDigest, below: Slot?) throws(ImageError) {
      self.number = number
      self.blob = blob
      self.diffID = diffID
      stackedKey = try ContentDigest(of: Array("\(below?.stackedKey ?? "") \(diffID)".utf8)).hex + "s"
    }
  }

  func store(_ document: ConfigurationDocument, layers: [Descriptor], from source: any BlobSource) async throws {
    guard layers.count == document.diffIDs.count else {
      throw ImageError(
        .refused, "its manifest has \(layers.count) layers, but its configuration has \(document.diffIDs.count)")
    }
    tracker.expect(layers)
    // overlayfs needs a lower layer, so an image without any gets an empty one.
    let empty = try ContentDigest(of: [])
    let pairs = layers.isEmpty ? [(Descriptor(digest: empty, size: 0), empty)] : Array(zip(layers, document.diffIDs))
    var slots: [Slot] = []
    for (blob, diffID) in pairs {
      slots.append(try Slot(number: slots.count + 1, blob: blob, diffID: diffID, below: slots.last))
    }
    try await fill(slots, from: source)
    let keys = slots.compactMap { slot in slot.result.withLock { $0?.key } }
    try await blocking { try catalog.addImage(document, layers: keys, for: scratch) }
  }

  /// Layers start lowest first, so one that waits for lower layers never keeps them from starting.
  private func fill(_ slots: [Slot], from source: any BlobSource) async throws(ImageError) {
    let budget = ImageBudget(settings.limits)
    let failure = await withTaskGroup(of: Result<Void, ImageError>.self) { group -> ImageError? in
      var (waiting, running) = (slots[...], 0)
      var failure: ImageError?
      while true {
        while failure == nil, running < max(1, settings.parallelLayers), let slot = waiting.popFirst() {
          running += 1
          group.addTask {
            defer { slot.ended.signal() }
            return await outcome { try await fill(slot, above: Array(slots.prefix(slot.number - 1)), source, budget) }
              .mapError { $0.prefixed("layer \(slot.number) (\(slot.blob.digest.short))") }
          }
        }
        guard let result = await group.next() else { return failure }
        running -= 1
        guard case .failure(let error) = result else { continue }
        // A layer that waited for the failed one may report first.
        if failure == nil || failure?.kind == .cancelled { failure = error }
        group.cancelAll()
      }
    }
    if let failure { throw failure }
  }

  private func fill(_ slot: Slot, above lower: [Slot], _ source: any BlobSource, _ budget: ImageBudget) async throws {
    // Claims by stack cannot deadlock: their holders wait only for shorter stacks.
    let claim = "\(source.name) \(slot.stackedKey)"
    try await claims.claim(claim)
    defer { claims.release(claim) }
    let stored = try await blocking { catalog.pinLayer([slot.diffID.hex, slot.stackedKey], for: scratch) }
    var (key, record, staging): (String, LayerRecord, String?)
    // Knowing a private layer's digest must not be enough to get its content.
    if let stored, await isShared(stored.record, slot, source) {
      try budget.charge(bytes: stored.record.bytes, entries: stored.record.entries)
      (key, record, staging) = (stored.key, stored.record, nil)
      record.origins = stored.record.isPublic ? [] : [source.origin(of: slot.blob)]
    } else {
      tracker.add(bytes: 0)
      // Always a new directory: an attempt at a mirror may have left unverified files.
      let path = "\(scratch)/\(UInt64.random(in: .min ... .max))"
      let summary = try await LayerPipeline(blob: slot.blob, diffID: slot.diffID, budget: budget)
        .run(from: source, in: path) { try roots(of: lower) }
      (key, staging) = (summary.dependsOnLowerLayers ? slot.stackedKey : slot.diffID.hex, path)
      record = LayerRecord(
        bytes: summary.bytes, entries: summary.entries, isOpaque: summary.isOpaque,
        origins: [source.origin(of: slot.blob)])
    }
    if await source.isPublic { record.isPublic = true }
    try await blocking { [key, record, staging] in try catalog.addLayer(key, record, from: staging, for: scratch) }
    slot.result.withLock { $0 = (key, record.isOpaque) }
    tracker.finishLayer(cachedBytes: staging == nil ? slot.blob.size : 0)
  }

  private func isShared(_ record: LayerRecord, _ slot: Slot, _ source: any BlobSource) async -> Bool {
    if record.isPublic { return true }
    return await source.provides(slot.blob, knownFrom: record.origins)
  }

  /// Blocks until these layers are stored and returns the directories of the visible ones.
  private func roots(of slots: [Slot]) throws(ImageError) -> [String] {
    var roots: [String] = []
    for slot in slots {
      slot.ended.wait()
      slot.ended.signal()
      guard let layer = slot.result.withLock({ $0 }) else { throw .cancelled }
      if layer.isOpaque { roots = [] }
      roots.append(catalog.root(ofLayer: layer.key))
    }
    return roots
  }
}
