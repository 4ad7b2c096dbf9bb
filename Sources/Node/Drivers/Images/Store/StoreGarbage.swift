internal import Codec
internal import Linux
internal import Locks

/// Removes the images and layers that nothing uses. Every method blocks.
extension Catalog {
  /// Removes what has been unused for too long, and then more while the disk is too full.
  func collect(_ settings: ImageStoreSettings) throws -> RemovedImages {
    var removed = RemovedImages()
    let limit = Timestamp(nanoseconds: Self.now.nanoseconds - Int64(clamping: settings.unusedImageAge.nanoseconds))
    try remove(
      into: &removed,
      images: { settings.removesUnusedImages ? $0.filter { !$0.record.isKept && $0.lastUsed <= limit } : [] },
      strayLayersBefore: limit)
    while settings.removesUnusedImages, try usedPercent() > settings.diskUsageThreshold {
      let before = removed.images.count
      try remove(into: &removed, images: { Array(($0.filter { !$0.record.isKept } + $0).prefix(1)) })
      if removed.images.count == before { break }
    }
    return removed
  }

  /// Removes every unused image, a loaded one only if asked to.
  func prune(includingLoaded: Bool) throws -> RemovedImages {
    var removed = RemovedImages()
    try remove(into: &removed, includingLoaded: includingLoaded, images: { $0 })
    return removed
  }

  /// - Parameters:
  ///   - choose: picks among the unused images, which come least recently used first.
  ///   - limit: the layers of a pull that failed stay until then, for its next attempt.
  private func remove(
    into removed: inout RemovedImages, includingLoaded: Bool = false,
    images choose: ([StoreIndex.Entry]) -> [StoreIndex.Entry],
    strayLayersBefore limit: Timestamp = Timestamp(nanoseconds: .max)
  ) throws {
    var trash: [String] = []
    // Deleting takes long and needs no lock. What cannot be deleted goes when the store is next opened.
    defer { for path in trash { try? Files.removeTree(path) } }
    try index.withLock { index in
      var freed: Set<String> = []
      for entry in choose(index.unusedImages.filter { includingLoaded || !$0.record.isLoaded }) {
        try Files.remove(path(ofImage: entry.record.id))
        removed.images.append(index.summary(entry))
        index.images[entry.record.id] = nil
        freed.formUnion(entry.record.layers)
      }
      for key in index.unusedLayers {
        guard let layer = index.layers[key], freed.contains(key) || layer.lastUsed <= limit else { continue }
        let path = temporaryPath()
        try Files.rename("\(directory)/layers/\(key)", to: path)
        trash.append(path)
        index.layers[key] = nil
        removed.bytes &+= layer.record.bytes
      }
    }
  }

  /// The larger of the shares of bytes and of inodes that are in use.
  private func usedPercent() throws -> Double {
    let status = try FileDescriptor.open(directory, .directory).fileSystem()
    let used = Double(status.totalBytes) - Double(status.freeBytes)
    let bytes = used > 0 ? used / (used + Double(status.availableBytes)) : 0
    return 100 * max(bytes, status.files > 0 ? 1 - Double(status.filesFree) / Double(status.files) : 0)
  }
}
