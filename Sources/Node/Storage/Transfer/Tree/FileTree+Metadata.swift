internal import Codec
internal import FileTrees
internal import Linux

let nanosecondsPerSecond: Int64 = 1_000_000_000

extension FileTree {
  func makeWriter() -> TreeWriter {
    var rules = TreeWriter.Rules()
    rules.removesOtherAttributes = true
    // A volume can stay where it is, but the alternative for a disk is to start empty.
    if !isVolume { rules.excusesAttribute = { $0 == .notSupported } }
    return TreeWriter(root: root, rules: rules)
  }

  /// What this tree keeps of an entry's metadata.
  func metadata(of entry: ArchiveEntry) -> FileMetadata {
    var metadata = FileMetadata(
      owner: (UInt32(clamping: entry.uid), UInt32(clamping: entry.gid)),
      permissions: UInt32(truncatingIfNeeded: entry.permissions) & keptPermissions(of: entry),
      modifiedNanoseconds: entry.modified)

    metadata.attributes = entry.attributes.map { ExtendedAttribute(name: $0.name, value: $0.value.bytes) }
    if !isVolume { metadata.attributes.removeAll { $0.name.elementsEqual("security.capability".utf8) } }
    return metadata
  }

  /// Nobody becomes another user by a file of a disk; what a directory hands on to its files stays.
  private func keptPermissions(of entry: ArchiveEntry) -> UInt32 {
    if isVolume { return 0o7777 }
    return entry.kind == .directory ? 0o3777 : 0o1777
  }
}
