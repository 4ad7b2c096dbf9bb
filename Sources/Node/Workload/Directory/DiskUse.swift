package import Codec
package import Linux
package import Model

/// How much of a disk a directory takes, and when to look again.
package enum DiskUse {
  /// What a file, directory or link counts for at least: a file system has a number of inodes for all, and those of empty
  /// files are taken from others like blocks are. One inode for 16 KiB is what ext4 makes.
  static let leastBytes: UInt64 = 4096

  /// Most directories inside one another whose size is asked for. It takes a descriptor for each: on the way back by ".."
  /// a task could have moved them elsewhere.
  static let mostLevels = 256

  /// A directory that is being looked at, and what of it is still to be entered.
  private struct Level {
    var directory: OpenFile
    var inner: [ExactPath] = []
  }

  /// Bytes in blocks of everything below a directory on the same file system, of each inode `leastBytes` or more: a file
  /// with several names counts once, a hole not at all. Tasks change the tree meanwhile: what goes while it is looked at
  /// counts as nothing.
  ///
  /// - Parameters:
  ///   - unlinked: who may hold files of this file system that have no name any more.
  ///   - excluded: directories below it that do not count.
  /// - Returns: nil when there are more than `mostLevels` directories inside one another.
  /// - Throws: when the directory itself cannot be opened.
  package static func bytes(below path: String, unlinked: UnlinkedFiles? = nil, excluding excluded: [String] = [])
    throws(SystemError) -> UInt64?
  {
    // Inodes with several names that have been counted, and the excluded directories.
    var known = Set<UInt64>(excluded.compactMap { try? FileStatus.of($0, followLink: false).inode })
    var sum: UInt64 = 0
    let top = OpenFile(try FileDescriptor.open(path, [.readOnly, .directory, .noFollow]))
    if let unlinked { sum += unlinked.bytes(onDevice: try top.descriptor.status().device) }
    var levels = [look(at: top, &sum, &known)]
    while let name = levels.last?.inner.last {
      levels[levels.count - 1].inner.removeLast()
      // A name that has become a link or a mount point meanwhile is not entered.
      if let inner = try? levels[levels.count - 1].directory.descriptor.open(
        beneath: name, [.readOnly, .directory, .noFollow], resolve: [.beneath, .noSymlinks, .noCrossDevice])
      {
        if levels.count == mostLevels { return nil }
        levels.append(look(at: OpenFile(inner), &sum, &known))
      }
      while levels.last?.inner.isEmpty ?? false { levels.removeLast() }
    }
    return sum
  }

  private static func look(at directory: OpenFile, _ sum: inout UInt64, _ known: inout Set<UInt64>) -> Level {
    var level = Level(directory: directory)
    guard let own = try? directory.descriptor.status() else { return level }
    sum += max(own.blocks * 512, leastBytes)
    // One that cannot be read to its end has been removed.
    try? directory.descriptor.visitEntries { entry in
      let name = entry.exactName
      guard let status = try? directory.descriptor.status(of: name), status.device == own.device else { return true }
      if status.kind == .directory {
        if !known.contains(status.inode) { level.inner.append(name) }
      } else if status.links < 2 || known.insert(status.inode).inserted {
        sum += max(status.blocks * 512, leastBytes)
      }
      return true
    }
    return level
  }

  /// How long to wait after a look that took so long: a hundredth of a CPU at most, ten seconds at least.
  package static func interval(afterNanoseconds took: Int64) -> Duration {
    .nanoseconds(min(max(took.multipliedReportingOverflow(by: 100).partialValue, 10_000_000_000), 600_000_000_000))
  }
}

extension TaskEvent {
  /// The allocation takes more disk than its group's `ephemeral_disk` says.
  /// - Parameter used: nil when that cannot be told.
  package static func diskExceeded(used: UInt64?, limitMB: Int, at time: Timestamp) -> TaskEvent {
    let text =
      if let used {
        "The allocation takes \(used >> 20) MiB of disk (every file 4 KiB or more); ephemeral_disk allows \(limitMB): "
          + "raise its size"
      } else {
        "The allocation has more than \(DiskUse.mostLevels) directories inside one another: what they take of the disk "
          + "cannot be held to ephemeral_disk"
      }
    return TaskEvent(.diskExceeded, time: time.nanoseconds, message: text, details: ["message": text])
  }
}
