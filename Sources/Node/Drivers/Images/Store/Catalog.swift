internal import Async
internal import Codec
internal import FileTrees
internal import Glibc
internal import Linux
internal import Locks

/// The files of a store. Every synchronous method blocks.
///
/// A layer is unpacked under `tmp` and renamed into `layers` once it is verified, and an image's record is written
/// after all its layers. Removal goes the other way. So a crash at any point leaves whole images and whole layers.
final class Catalog: Sendable {
  let directory: String
  let index: Mutex<StoreIndex>
  private let bootID: String
  private let runningSyncs: Mutex<Int> = Mutex(0)
  private let syncEnds: Signal = Signal()

  private static let mostGrants: Int = 64

  static var now: Timestamp { Timestamp(nanoseconds: Clock.realtimeNanoseconds) }

  /// Opens or creates a store and removes what an earlier agent left unfinished.
  init(directory: String) throws {
    self.directory = directory
    bootID = try Proc.bootID()
    // Layers hold setuid programs and devices, which no user of the host may reach.
    try Files.makeDirectories(directory, permissions: 0o700)
    try FileDescriptor.open(directory, .directory).setPermissions(0o700)
    try Files.removeTree(directory + "/tmp")
    for name in ["tmp", "layers", "images", "leases"] { try Files.makeDirectories("\(directory)/\(name)") }
    index = Mutex(try StoreIndex(recovering: directory, bootID: bootID))
    syncLayers()
  }

  func root(ofLayer key: String) -> String { "\(directory)/layers/\(key)/fs" }

  func path(ofImage id: String) -> String { "\(directory)/images/\(id.byteSplit(":").last ?? "").json" }

  func temporaryPath() -> String { "\(directory)/tmp/\(UInt64.random(in: .min ... .max))" }

  // MARK: - Pulls

  /// A new directory for one pull's temporary files. Its path also names the pull.
  func beginPull() throws -> String {
    let path = temporaryPath()
    try Files.makeDirectories(path)
    return path
  }

  func endPull(_ pull: String) {
    index.withLock { $0.pins[pull] = nil }
    // What cannot be removed now goes when the store is next opened.
    try? Files.removeTree(pull)
    syncLayers()
  }

  /// The first of these layers that exists. It stays until the pull ends.
  func pinLayer(_ keys: [String], for pull: String) -> (key: String, record: LayerRecord)? {
    index.withLock { index in
      guard let key = keys.first(where: { index.layers[$0] != nil }), let layer = index.layers[key] else { return nil }
      index.pins[pull, default: []].insert(key)
      return (key, layer.record)
    }
  }

  /// Stores a verified layer, or adds the record's origins to the layer that is already there.
  func addLayer(_ key: String, _ new: LayerRecord, from staging: String?, for pull: String) throws {
    try index.withLock { index in
      let path = "\(directory)/layers/\(key)"
      var record = index.layers[key]?.record ?? new
      record.isPublic = record.isPublic || new.isPublic
      record.origins = (record.origins.filter { !new.origins.contains($0) } + new.origins).suffix(Self.mostGrants)
      if let old = index.layers[key] {
        if record != old.record { try Files.replace(path + "/layer.json", with: JSON.encode(record), durable: true) }
      } else if let staging {
        record.bootID = bootID
        try Files.replace(staging + "/layer.json", with: JSON.encode(record))
        try Files.rename(staging, to: path)
      } else {
        return
      }
      index.layers[key] = StoreIndex.Layer(record: record, lastUsed: Self.now)
      index.pins[pull, default: []].insert(key)
    }
  }

  /// Records an image whose layers are pinned. It stays until the pull ends.
  func addImage(_ document: ConfigurationDocument, layers: [String], for pull: String) throws {
    try index.withLock { index in
      let id = document.id.description
      index.pins[pull, default: []].insert(id)
      guard index.images[id] == nil else { return }
      try save(ImageRecord(id: id, layers: layers, configuration: document.configuration), in: &index)
    }
  }

  /// Makes a name lead to an image. Earlier grants stay if it led there before.
  func setName(_ name: NameRecord, of id: String) throws {
    try index.withLock { index in
      var name = name
      if let old = index.image(named: name.name), var record = index.images[old.id]?.record {
        if old.id == id {
          name.grants = (old.name.grants.filter { !name.grants.contains($0) } + name.grants).suffix(Self.mostGrants)
          name.generation = max(name.generation, old.name.generation)
          if name == old.name { return }
        } else {
          record.names.removeAll { $0.name == name.name }
          record.formerNames = record.formerNames.filter { $0.name != name.name } + [old.name]
          record.isKept = record.isKept && !record.names.isEmpty
          try save(record, in: &index)
        }
      }
      guard var record = index.images[id]?.record else { return }
      record.names = record.names.filter { $0.name != name.name } + [name]
      try save(record, in: &index)
    }
  }

  /// Forgets that somebody could pull a name, after the registry has refused them.
  func revoke(_ grants: [String], from reference: ImageReference) throws {
    try index.withLock { index in
      guard let found = index.image(for: reference), var record = index.images[found.id]?.record,
        found.name.grants.contains(where: grants.contains)
      else { return }
      if let position = record.names.firstIndex(of: found.name) {
        record.names[position].grants.removeAll(where: grants.contains)
      }
      record.formerNames.removeAll { $0.name == found.name.name }
      try save(record, in: &index)
    }
  }

  // MARK: - Leases

  /// Gives an image to a holder, or without one keeps it for the operator. Nil if it has been removed.
  func lease(_ id: String, to holder: String?) throws -> Image? {
    try index.withLock { index in
      guard var record = index.images[id]?.record else { return nil }
      if let holder, index.leases[holder]?.image != id {
        let file = index.leases[holder]?.file ?? "\(directory)/leases/\(UInt64.random(in: .min ... .max))"
        // Not synced: no task outlives a crash of the host.
        try Files.replace(file, with: JSON.encode(LeaseRecord(holder: holder, image: id)))
        if let old = index.leases[holder] { touch(old.image, in: &index) }
        index.leases[holder] = StoreIndex.Lease(image: id, file: file)
      } else if holder == nil, !record.isKept {
        record.isKept = true
        try save(record, in: &index)
      }
      touch(id, in: &index)
      return image(id, in: index)
    }
  }

  func image(heldBy holder: String) -> Image? {
    index.withLock { index in index.leases[holder].flatMap { image($0.image, in: index) } }
  }

  func release(_ holder: String) throws {
    try index.withLock { index in
      guard let lease = index.leases[holder] else { return }
      try Files.remove(lease.file)
      index.leases[holder] = nil
      touch(lease.image, in: &index)
    }
  }

  private func image(_ id: String, in index: StoreIndex) -> Image? {
    guard let record = index.images[id]?.record, let digest = ContentDigest(parsing: id) else { return nil }
    return Image(id: digest, layers: index.visible(record.layers).map(root), configuration: record.configuration)
  }

  private func touch(_ id: String, in index: inout StoreIndex) {
    index.images[id]?.lastUsed = Self.now
    utimes(path(ofImage: id), nil)
  }

  func save(_ record: ImageRecord, in index: inout StoreIndex) throws {
    // Any other record that a power failure damages is dropped, and its image pulled again.
    let isLoaded: Bool = record.isLoaded || index.images[record.id]?.record.isLoaded == true
    try Files.replace(path(ofImage: record.id), with: JSON.encode(record), durable: isLoaded)
    index.images[record.id] = StoreIndex.Entry(record: record, lastUsed: Self.now)
  }

  func waitUntilSynced(for limit: Duration) async {
    await syncEnds.wait(for: limit) { runningSyncs.withLock { $0 == 0 } }
  }

  /// Writes new layers to disk in the background and then marks them. Tasks need not wait for that: until the host
  /// restarts, the page cache has the right content.
  private func syncLayers() {
    let keys = index.withLock { $0.layers.filter { $0.value.record.bootID == bootID }.keys }
    let pending = keys.compactMap { key -> OpenFile? in
      let path = "\(directory)/layers/\(key)"
      guard !Files.exists("\(path)/\(StoreIndex.syncedMarker)") else { return nil }
      do { return OpenFile(try FileDescriptor.open(path, .directory)) } catch { return nil }
    }
    guard let first = pending.first else { return }
    runningSyncs.withLock { $0 += 1 }
    // On any failure the layers stay unmarked, and the next pull tries again.
    BlockingPool.shared.submit { [self] in
      defer {
        runningSyncs.withLock { $0 -= 1 }
        syncEnds.notify()
      }
      guard (try? first.descriptor.synchronizeFileSystem()) != nil else { return }
      for layer in pending { _ = try? layer.open(TreePath(StoreIndex.syncedMarker), [.writeOnly, .create]) }
    }
  }
}
