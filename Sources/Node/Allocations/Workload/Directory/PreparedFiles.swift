internal import Glibc
package import Linux

/// A standby has its artifacts before it gets its predecessor's data, but they belong on top of that. So they are moved out of
/// the way, and merged back by renaming. A killed agent's successor can repeat either step.
extension AllocationDirectory {
  private var aside: String { "\(path)/\(Self.layersName)/.prepared" }
  private var returning: String { aside + "-returning" }
  /// Directories that both have are merged down to this depth.
  private static let deepestMerge: Int = 128

  private func dataPlaces(_ tasks: [String]) -> [(parent: String, name: String)] {
    [("alloc", "data")] + tasks.map { ($0, "local") }
  }

  /// Empties the places of the data. It does so only once, so that data which has begun to arrive is not taken for artifacts.
  package func setPreparedFilesAside(tasks: [String], isStandby: Bool = false) throws(SystemError) {
    try ensure(isStandby: isStandby)
    if Files.exists(aside) { return }

    let staging: String = aside + "-staging"
    for (parent, name) in dataPlaces(tasks)
    where Files.exists("\(path)/\(parent)/\(name)") && !Files.exists("\(staging)/\(parent)/\(name)") {
      try Files.makeDirectories("\(staging)/\(parent)", permissions: 0o700)
      try Files.rename("\(path)/\(parent)/\(name)", to: "\(staging)/\(parent)/\(name)")
    }
    try Files.rename(staging, to: aside)
  }

  /// Deletes what has arrived of a disk, and keeps the artifacts.
  package func discardIncomingData(tasks: [String]) throws(SystemError) {
    try setPreparedFilesAside(tasks: tasks)
    try clearData(tasks: tasks)
  }

  /// Lays what was set aside over the data.
  package func returnPreparedFiles() throws(SystemError) {
    if Files.exists(aside) { try Files.rename(aside, to: returning) }
    guard Files.exists(returning) else { return }

    // The link gives way only to artifacts. If there are any, this fails.
    if isDataALink { _ = rmdir(returning + "/alloc/data") }

    let flags: OpenFlags = [.readOnly, .directory, .noFollow]
    try Self.merge(try FileDescriptor.open(returning, flags), into: try FileDescriptor.open(path, flags), depth: 0)
    try Files.removeTree(returning)
  }

  /// A file replaces a file. What is in the way otherwise is data, and is kept under another name. No link is followed.
  private static func merge(_ source: borrowing FileDescriptor, into target: borrowing FileDescriptor, depth: Int)
    throws(SystemError)
  {
    let flags: OpenFlags = [.readOnly, .directory, .noFollow]
    for name in try source.entries().map(\.exactName) {
      let isDirectory: Bool = try source.status(of: name).kind == .directory
      if let old = try? target.status(of: name), isDirectory || old.kind == .directory {
        if isDirectory, old.kind == .directory, depth < deepestMerge {
          try merge(
            try source.open(beneath: name, flags), into: try target.open(beneath: name, flags), depth: depth + 1)
          continue
        }
        let suffix: String = ".replaced-\(Clock.realtimeNanoseconds)"
        try rename(
          name, in: target, to: ExactPath(bytes: Array(name.description.utf8.prefix(200)) + suffix.utf8), in: target)
      }
      try rename(name, in: source, to: name, in: target)
    }
  }

  private static func rename(
    _ old: ExactPath, in source: borrowing FileDescriptor, to new: ExactPath, in target: borrowing FileDescriptor
  ) throws(SystemError) {
    let (from, to): (Int32, Int32) = (source.number, target.number)
    let failure: Int32 = old.withPath { old in new.withPath { renameat(from, old, to, $0) == 0 ? 0 : errno } }
    if failure != 0 { throw SystemError("rename", old.description, Errno(rawValue: failure)) }
  }
}
