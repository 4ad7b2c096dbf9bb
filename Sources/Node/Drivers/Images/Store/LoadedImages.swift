internal import Linux
internal import Locks

extension StoreIndex {
  /// The image that an operator has loaded under a name. Podman puts `localhost/` before the names that it
  /// builds, and finds them without.
  func loadedImage(for reference: ImageReference) -> String? {
    var names: [String] = [reference.description]
    if reference.registry == ImageReference.dockerHub, let tag = reference.tag, reference.digest == nil {
      let short: String = reference.repository.after("library/") ?? reference.repository
      names.append("localhost/\(short):\(tag)")
    }
    return names.lazy.compactMap { name in images.first { $0.value.record.loadedNames.contains(name) }?.key }.first
  }
}

// The names of images that an operator has loaded. No registry can replace such an image, so it is synced before it counts.
extension Catalog {
  /// Makes names lead to an image that is pinned.
  func setLoadedNames(_ names: [String], of id: String) throws {
    try FileDescriptor.open(directory, .directory).synchronizeFileSystem()
    try index.withLock { index in
      guard var record = index.images[id]?.record else { throw ImageError(.system, "the store has no image \(id)") }
      for key in Set(record.layers) {
        try Files.replace("\(directory)/layers/\(key)/\(StoreIndex.syncedMarker)", with: [], durable: true)
      }
      record.loadedNames = Set(record.loadedNames + names).sorted()
      // The new image first: after a crash in between, a name must not be without one.
      try save(record, in: &index)
      try remove(loadedNames: names, except: id, in: &index)
    }
  }

  /// Takes names from loaded images. One without a name is collected like any other.
  func remove(loadedNames names: [String], except id: String? = nil, in index: inout StoreIndex) throws {
    for var record in index.images.values.map(\.record)
    where record.id != id && record.loadedNames.contains(where: names.contains) {
      record.loadedNames.removeAll(where: names.contains)
      try save(record, in: &index)
    }
  }
}
