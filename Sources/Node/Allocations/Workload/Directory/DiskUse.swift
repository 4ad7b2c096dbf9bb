package import Codec
internal import Drivers
internal import Linux
package import Model
internal import Supervisor

/// How much of a disk an allocation takes. The logs that the node keeps for its tasks do not count.
package struct DiskUse: Sendable {
  /// What a file, directory or link counts for at least: a file system has a number of inodes for all, and those of empty
  /// files are taken from others like blocks are. One inode for 16 KiB is what ext4 makes.
  package static let leastBytes: UInt64 = 4096

  /// Most directories inside one another whose size is asked for. It takes a descriptor for each: on the way back by ".."
  /// a task could have moved them elsewhere.
  static let mostLevels: Int = 256
  /// For the names of the directories that are still to be entered.
  static let mostWaitingBytes: Int = 64 << 20
  /// What a name takes in memory besides its bytes.
  private static let nameOverheadBytes: Int = 48
  /// Further files with several names count once for each name.
  static let mostKnownInodes: Int = 3_000_000

  /// Bytes in blocks, of each inode `leastBytes` or more: a file with several names counts once, a hole not at all.
  package private(set) var bytes: UInt64 = 0
  /// Of these, in the writable layers and anonymous volumes of containers.
  package private(set) var containerBytes: UInt64 = 0
  package private(set) var inodes: UInt64 = 0
  /// Whether something outside containers was not counted, because of `mostLevels` or `mostWaitingBytes`.
  package private(set) var isTooDeep: Bool = false

  /// Whether the allocation has a disk of its own, so that the kernel holds it to its limit.
  package private(set) var isBounded: Bool = false
  /// Whether writes to that disk fail.
  package private(set) var isFull: Bool = false

  /// A directory that is being looked at, and what of it is still to be entered.
  private struct Level {
    var directory: OpenFile
    var inner: [ExactPath] = []
    /// Of the names of this level and those above it.
    var waitingBytes: Int
  }

  /// Measures. Blocks. Tasks change the tree meanwhile: what goes while it is looked at counts as nothing.
  /// - Parameter unlinked: who may hold files of this file system that have no name any more.
  package init(of directory: AllocationDirectory, tasks: [String], unlinked: UnlinkedFiles? = nil) {
    if let usage = directory.disk.usage() {
      bytes = usage.usedBytes
      inodes = usage.inodes
      isBounded = true
      isFull = usage.isFull
      return
    }

    // Inodes with several names that have been counted, and directories that have.
    var known: Set<UInt64> = []
    for task in tasks { add(directory.task(task).containers, &known) }
    (containerBytes, isTooDeep) = (bytes, false)
    add(directory.task("").logs, &known, isLogs: true)
    add(directory.task("").logTimes, &known, isLogs: true)
    add(directory.path, &known)
    if let unlinked, let status = try? FileStatus.of(directory.path) {
      bytes += unlinked.bytes(onDevice: status.device)
    }
  }

  /// Measures some directories of one file system. Blocks.
  package init(ofTrees paths: [String]) {
    var known: Set<UInt64> = []
    for path in paths { add(path, &known) }
  }

  /// Whether a node that enforces `ephemeral_disk` stops the allocation. Jobs written for Docker do not expect a container's own
  /// files to count.
  package func breaks(limit: UInt64) -> Bool { isTooDeep || bytes - containerBytes > limit }

  /// Counts everything below a directory on the same file system.
  private mutating func add(_ path: String, _ known: inout Set<UInt64>, isLogs: Bool = false) {
    guard let top = try? OpenFile(FileDescriptor.open(path, [.readOnly, .directory, .noFollow])),
      let status = try? top.descriptor.status(), known.insert(status.inode).inserted
    else { return }
    var levels: [Level] = [look(at: top, &known, isLogs: isLogs, waitingBytes: 0)]
    while let name = levels.last?.inner.last {
      levels[levels.count - 1].inner.removeLast()
      if levels.count == Self.mostLevels {
        isTooDeep = true
      } else if let inner = try? levels[levels.count - 1].directory.descriptor.open(
        // A name that has become a link or a mount point meanwhile is not entered.
        beneath: name, [.readOnly, .directory, .noFollow], resolve: [.beneath, .noSymlinks, .noCrossDevice])
      {
        let waitingBytes = levels[levels.count - 1].waitingBytes
        levels.append(look(at: OpenFile(inner), &known, isLogs: false, waitingBytes: waitingBytes))
      }
      while levels.last?.inner.isEmpty ?? false { levels.removeLast() }
    }
  }

  private mutating func look(at directory: OpenFile, _ known: inout Set<UInt64>, isLogs: Bool, waitingBytes: Int)
    -> Level
  {
    var level: Level = Level(directory: directory, waitingBytes: waitingBytes)
    guard let own = try? directory.descriptor.status() else { return level }
    count(own)
    // One that cannot be read to its end has been removed.
    try? directory.descriptor.visitEntries { entry in
      let name: ExactPath = entry.exactName
      guard let status = try? directory.descriptor.status(of: name), status.device == own.device else { return true }
      if status.kind == .directory {
        if known.contains(status.inode) { return true }
        level.waitingBytes += entry.name.utf8.count + Self.nameOverheadBytes
        if level.waitingBytes <= Self.mostWaitingBytes { level.inner.append(name) } else { isTooDeep = true }
      } else if isLogs, Self.isLog(entry.name, status, ownerOfDirectory: own.uid) {
        return true
      } else if status.links < 2 || !known.contains(status.inode) {
        if status.links > 1, known.count < Self.mostKnownInodes { known.insert(status.inode) }
        count(status)
      }
      return true
    }
    return level
  }

  private mutating func count(_ status: FileStatus) {
    bytes += max(status.blocks * 512, Self.leastBytes)
    inodes += 1
  }

  /// Logs can also belong to the directory's owner: see `LogFiles.sizes`.
  private static func isLog(_ name: String, _ status: FileStatus, ownerOfDirectory: UInt32) -> Bool {
    let stream: Substring? = name.split(separator: ".").dropLast().last
    return status.uid == LogFiles.owner || status.uid == ownerOfDirectory && (stream == "stdout" || stream == "stderr")
  }

  /// What follows for an allocation that takes more than its `ephemeral_disk`.
  package enum Consequence: Sendable {
    case warning
    /// It is stopped, because the node has `enforce_ephemeral_disk`.
    case enforced
    /// It is stopped, because it fills the file system.
    case nearlyFull
  }

  package func event(_ consequence: Consequence, limitMB: Int, at time: Timestamp) -> TaskEvent {
    let counted: UInt64 = consequence == .enforced ? bytes - containerBytes : bytes
    let amount: String =
      "The allocation takes \(counted >> 20) MiB of disk (every file 4 KiB or more); ephemeral_disk allows \(limitMB)"
    let text: String =
      switch consequence {
      case .warning where isFull:
        "The allocation's disk is full, and writes fail with ENOSPC; ephemeral_disk allows \(limitMB) MiB in "
          + "\(DiskGeometry(limitBytes: UInt64(UInt32(clamping: limitMB)) << 20).inodes) files: raise its size"
      case .warning where isBounded: "\(amount). It is nearly full, and large writes fail with ENOSPC: raise its size"
      case .warning: "\(amount). It goes on, but is stopped if it fills the node's disk: raise its size"
      case .nearlyFull: "\(amount). It is stopped because it has nearly filled the node's disk"
      case .enforced where isTooDeep:
        "The allocation has more than \(Self.mostLevels) directories inside one another: what they take of the disk "
          + "cannot be held to ephemeral_disk"
      case .enforced: "\(amount): raise its size"
      }
    var details: [String: String] = ["message": text, "disk_limit": String(limitMB)]
    if consequence != .warning { details["fails_task"] = "true" }
    return TaskEvent(.diskExceeded, time: time.nanoseconds, message: text, details: details)
  }
}
