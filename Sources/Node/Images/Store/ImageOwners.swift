internal import Linux

extension Image {
  /// The user and group ids above 65535 that own files of the image, at most a few hundred for each layer. Blocks.
  ///
  /// A layer is searched once; the result lies beside it.
  public func highOwners() -> [UInt32] { layers.reversed().flatMap(Self.highOwners(ofLayer:)) }

  private static let end: String = "end"

  private static func highOwners(ofLayer layer: String) -> [UInt32] {
    let record: String = layer + ".owners"
    // One that a power cut has shortened lacks its last word.
    if let words = try? Files.readText(record).split(separator: "\n"), words.last == end[...] {
      return words.compactMap { UInt32($0) }
    }
    var found: Set<UInt32> = []
    do throws(SystemError) {
      try collect(in: try FileDescriptor.open(layer, [.readOnly, .directory]), level: 0, into: &found)
      let text: String = found.sorted().map { "\($0)\n" }.joined() + end
      try FileDescriptor.open(record, [.writeOnly, .create], permissions: 0o600).writeAll(Array(text.utf8))
    } catch {
      // The next start searches again.
    }
    return found.sorted()
  }

  private static func collect(
    in directory: borrowing FileDescriptor, level: Int, into found: inout Set<UInt32>
  ) throws(SystemError) {
    func note(_ status: FileStatus, _ found: inout Set<UInt32>) {
      for id in [status.uid, status.gid] where id > 65535 && found.count < 512 { found.insert(id) }
    }
    if level == 0 { note(try directory.status(), &found) }
    for entry in try directory.entries() {
      let status: FileStatus = try directory.status(of: entry.exactName)
      note(status, &found)
      guard status.kind == .directory, level < 64 else { continue }
      try collect(
        in: try directory.open(beneath: entry.exactName, [.readOnly, .directory]), level: level + 1, into: &found)
    }
  }
}
