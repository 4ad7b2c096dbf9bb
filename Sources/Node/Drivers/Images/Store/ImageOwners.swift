internal import FileTrees
internal import Linux

extension Image {
  /// The user and group ids above 65535 that own files of the image, at most a few hundred for each layer, and whether one
  /// of its programs has CAP_NET_BIND_SERVICE as a file capability. Blocks.
  ///
  /// A layer is searched once; the result lies beside it.
  public func rightsOfFiles() -> (highOwners: [UInt32], bindsLowPorts: Bool) {
    let words: [String] = layers.reversed().flatMap(Self.findings(inLayer:))
    return (words.compactMap { UInt32($0) }, words.contains(Self.binding))
  }

  private static let end: String = "end"
  private static let binding: String = "net_bind_service"

  private static func findings(inLayer layer: String) -> [String] {
    let record: String = layer + ".owners"
    // One that a power cut has shortened lacks its last word.
    if let words = try? Files.readText(record).split(separator: "\n"), words.last == end[...] {
      return words.dropLast().map(String.init)
    }
    var found: Set<String> = []
    do throws(SystemError) {
      try collect(in: OpenFile(try FileDescriptor.open(layer, .directory)), into: &found)
      let text: String = found.sorted().map { "\($0)\n" }.joined() + end
      try FileDescriptor.open(record, [.writeOnly, .create], permissions: 0o600).writeAll(Array(text.utf8))
    } catch {
      // The next start searches again.
    }
    return found.sorted()
  }

  private static func bindsLowPorts(_ path: TreePath, in layer: OpenFile) -> Bool {
    let value: [UInt8]? = try? layer.open(path, .readOnly).descriptor.extendedAttribute("security.capability")
    // The permitted set follows four bytes of flags, in little-endian order. The capability is number 10.
    return value?.dropFirst(5).first.map { $0 & 4 != 0 } ?? false
  }

  private static func collect(in layer: OpenFile, into found: inout Set<String>) throws(SystemError) {
    var walk = TreeWalk(layer)
    while let entry = try walk.next() {
      let status = entry.status
      for id in [status.uid, status.gid] where id > 65535 && found.count < 512 { found.insert("\(id)") }

      let isProgram = status.kind == .regular && status.permissions & 0o111 != 0
      if isProgram, bindsLowPorts(entry.path, in: layer) { found.insert(binding) }
    }
  }
}
