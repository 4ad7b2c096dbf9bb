internal import Codec

/// What a store holds, and the decisions about it. Pure: `Catalog` keeps the files in step.
struct StoreIndex: Sendable {
  struct Layer: Sendable {
    var record: LayerRecord
    var lastUsed: Timestamp
  }

  struct Entry: Sendable {
    var record: ImageRecord
    var lastUsed: Timestamp
  }

  struct Lease: Sendable {
    var image: String
    var file: String
  }

  var layers: [String: Layer] = [:]
  var images: [String: Entry] = [:]
  /// By holder.
  var leases: [String: Lease] = [:]
  /// The keys of the layers and the ids of the images that each pull under way has used so far.
  var pins: [String: Set<String>] = [:]

  func image(named name: String) -> (id: String, name: NameRecord)? {
    for (id, entry) in images {
      if let found = entry.record.names.first(where: { $0.name == name }) { return (id, found) }
    }
    return nil
  }

  /// The image under this name, or for a digest the one that a tag of the same repository led to.
  func image(for reference: ImageReference) -> (id: String, name: NameRecord)? {
    if let found = image(named: reference.description) { return found }
    guard let digest = reference.digest?.description else { return nil }
    for (id, entry) in images {
      for name in entry.record.names + entry.record.formerNames where name.digest == digest {
        let other = try? ImageReference(parsing: name.name)
        if other?.registry == reference.registry, other?.repository == reference.repository { return (id, name) }
      }
    }
    return nil
  }

  /// The images that no holder and no pull needs, least recently used first.
  var unusedImages: [Entry] {
    let used: Set<String> = Set(leases.values.map(\.image)).union(pins.values.joined())
    return images.values.filter { !used.contains($0.record.id) }.sorted { $0.lastUsed < $1.lastUsed }
  }

  /// The layers that no image and no pull needs.
  var unusedLayers: [String] {
    let used = Set(images.values.flatMap(\.record.layers)).union(pins.values.joined())
    return layers.keys.filter { !used.contains($0) }
  }

  /// The layers that a task sees: none below an opaque one, and of a repeated one the highest, as overlayfs refuses
  /// a directory twice.
  func visible(_ keys: [String]) -> [String] {
    var found: [String] = []
    for key in keys.reversed() {
      if !found.contains(key) { found.append(key) }
      if layers[key]?.record.isOpaque == true { break }
    }
    return found.reversed()
  }

  func summary(_ entry: Entry) -> ImageSummary {
    var summary = ImageSummary()
    summary.id = entry.record.id
    summary.names = Set(entry.record.names.map(\.name) + entry.record.loadedNames).sorted()
    summary.isLoaded = entry.record.isLoaded
    summary.bytes = Set(entry.record.layers).reduce(0) { $0 &+ (layers[$1]?.record.bytes ?? 0) }
    summary.layers = entry.record.layers.count
    summary.holders = leases.filter { $0.value.image == entry.record.id }.keys.sorted()
    summary.lastUsed = entry.lastUsed
    return summary
  }
}
