internal import Locks

extension Catalog {
  /// The image that a request names by its id or the id's beginning. Knowing an id gives no access: the image must have been
  /// loaded by an operator, or the request must be allowed one of its names. Blocks.
  func image(withIDIn request: PullRequest, _ settings: ImageStoreSettings) throws -> String? {
    guard let prefix = request.reference.id ?? request.reference.shortID else { return nil }
    let records: [ImageRecord] = index.withLock { $0.images.values.map(\.record).filter { $0.id.hasPrefix(prefix) } }
    let allowed: [ImageRecord] = try records.filter { record in
      if record.isLoaded { return true }
      return try record.names.contains { name in
        guard let reference = try? ImageReference(parsing: name.name) else { return false }
        var named: PullRequest = request
        named.reference = reference
        return try CachedName(named, self, settings).map { $0.isAllowed && $0.id == record.id } ?? false
      }
    }
    guard allowed.count <= 1 else {
      throw ImageError(.invalid, "\(allowed.count) images have an id that begins so: give more of its digits")
    }
    return allowed.first?.id
  }
}
