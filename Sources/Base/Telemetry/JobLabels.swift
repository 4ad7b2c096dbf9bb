extension MetricLabels {
  /// Adds `parent_id`, and `dispatch_id` or `periodic_id`, if the job is a child of another.
  public mutating func addParent(_ parent: String?, ofJob id: String) {
    guard let parent, !parent.isEmpty else { return }
    self["parent_id"] = parent
    for kind in ["dispatch", "periodic"] {
      let prefix: String.UTF8View = "\(parent)/\(kind)-".utf8
      guard id.utf8.starts(with: prefix) else { continue }
      self["\(kind)_id"] = String(decoding: id.utf8.dropFirst(prefix.count), as: UTF8.self)
    }
  }
}
