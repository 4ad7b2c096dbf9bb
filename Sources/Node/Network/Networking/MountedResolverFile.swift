internal import Linux

/// The `resolv.conf` of a running task. It is mounted, so it can only be changed in place.
struct MountedResolverFile: Sendable {
  /// The file that the client wrote for the start.
  let path: String
  /// A container mounts a copy instead, which its driver keeps in a directory below this one.
  var containers: String?

  /// Gives the task this text, unless it has edited its copy. Blocks.
  func rewrite(as text: String) throws(SystemError) {
    let old: [UInt8] = try Files.read(path)
    let new: [UInt8] = Array(text.utf8)
    if new == old { return }

    // The copies come first, because only the old text at `path` tells the next agent that they are unedited.
    for copy in try copies() { try Self.overwrite(copy, ifItHolds: old, with: new) }
    try Self.overwrite(path, ifItHolds: old, with: new)
  }

  private func copies() throws(SystemError) -> [String] {
    guard let containers, Files.exists(containers) else { return [] }
    let attempts: [DirectoryEntry] = try FileDescriptor.open(containers, [.readOnly, .directory, .noFollow]).entries()
    return attempts.map { "\(containers)/\($0.name)/resolv.conf" }.filter(Files.exists)
  }

  private static func overwrite(_ path: String, ifItHolds old: [UInt8], with new: [UInt8]) throws(SystemError) {
    // A container may hold a lease on its copy, for which a blocking open would wait.
    let file: FileDescriptor = try .open(path, [.readWrite, .noFollow, .nonBlocking])
    guard try file.read(upTo: old.count + 1, at: 0) == old else { return }

    // A resolver that reads between the two calls finds neither an empty file nor the end of the old text.
    let padding: [UInt8] = .init(repeating: UInt8(ascii: "\n"), count: max(old.count - new.count, 0))
    try file.writeAll(new + padding, at: 0)
    try file.truncate(to: Int64(new.count))
  }
}
