internal import Codec
internal import Linux

extension StoreIndex {
  /// The file in a layer's directory which says that its content has reached the disk.
  static let syncedMarker: String = "synced"

  /// Reads a store and removes the layers, images and leases that are incomplete. Blocks.
  init(recovering directory: String, bootID: String) throws {
    self.init()
    try Self.scan("\(directory)/layers", recordAt: "/layer.json") { (record: LayerRecord, name, path, modified) in
      guard record.bootID == bootID || Files.exists("\(path)/\(Self.syncedMarker)"), Files.exists(path + "/fs")
      else { return false }
      layers[name] = Layer(record: record, lastUsed: modified)
      return true
    }
    try Self.scan("\(directory)/images") { (record: ImageRecord, name, _, modified) in
      guard let id = ContentDigest(parsing: record.id), name == id.hex + ".json", !record.layers.isEmpty,
        record.layers.allSatisfy({ layers[$0] != nil })
      else { return false }
      images[record.id] = Entry(record: record, lastUsed: modified)
      return true
    }
    try Self.scan("\(directory)/leases") { (record: LeaseRecord, name, path, _) in
      guard UInt64(name) != nil, images[record.image] != nil, leases[record.holder] == nil else { return false }
      leases[record.holder] = Lease(image: record.image, file: path)
      return true
    }
  }

  /// Offers each entry's record to `accept` and removes the entries that it declines or that have none.
  private static func scan<Value: FieldValue>(
    _ directory: String, recordAt suffix: String = "", accept: (Value, String, String, Timestamp) -> Bool
  ) throws {
    for entry in try FileDescriptor.open(directory, .directory).entries() {
      let path = "\(directory)/\(entry.name)"
      // A read that fails for another reason, such as a lack of descriptors, must not cost a running task its files.
      if Files.exists(path + suffix) {
        let bytes = try Files.read(path + suffix, limit: 1 << 30)
        let modified = Timestamp(nanoseconds: try FileStatus.of(path + suffix).modifiedNanoseconds)
        if let record = try? JSON.decode(Value.self, from: bytes), accept(record, entry.name, path, modified) {
          continue
        }
      }
      try Files.remove(path + suffix)
      try Files.removeTree(path)
    }
  }
}
