internal import CTimex
internal import ClientConfig
internal import Glibc
internal import Linux

/// The clock and the disks.
enum HostChecks {
  static func clock() -> Finding {
    clock(seconds: Clock.realtimeNanoseconds / 1_000_000_000, isSynchronized: serai_clock_is_synchronized() == 1)
  }

  static func clock(seconds: Int64, isSynchronized: Bool) -> Finding {
    let fix: String = "run a time service: `timedatectl set-ntp true` with systemd-timesyncd, or chrony"
    // 2025-01-01, before the first release.
    if seconds < 1_735_689_600 { return Finding(.fault, "clock", "the clock shows a time before 2025", fix: fix) }
    if isSynchronized { return .ok("clock", "a time service synchronizes the clock") }
    let message: String = "nothing synchronizes the clock; certificates, tokens and schedules depend on it"
    return Finding(.warning, "clock", message, fix: fix)
  }

  /// One finding for each file system that the agent uses.
  static func disks(_ installation: Installation) -> [Finding] {
    let client: ClientConfiguration? = installation.client
    var seen: Set<UInt64> = []
    return [installation.dataDirectory, client?.stateDirectory, client?.allocationDirectory].compactMap { path in
      guard let directory = path.map(Files.nearestExisting) else { return nil }
      do throws(SystemError) {
        let descriptor = try FileDescriptor.open(directory, [.path, .directory])
        guard seen.insert(try descriptor.status().device).inserted else { return nil }
        if access(directory, W_OK) != 0 {
          let failure: Errno = Errno(rawValue: errno)
          // Another user's view of root's directory tells nothing of what the agent can do.
          let isUnknown: Bool = failure == .permissionDenied && client != nil
          return Finding(
            isUnknown ? .note : .fault, "disk", "cannot write to \(directory): \(failure)",
            fix: "run doctor as the agent's user, or give that user a writable data_dir")
        }
        let status: FileSystemStatus = try descriptor.fileSystem()
        return space(
          of: directory, bytes: (status.availableBytes, status.totalBytes), inodes: (status.filesFree, status.files),
          collection: client?.garbageCollection)
      } catch {
        return Finding(.fault, "disk", "\(error)", fix: "set data_dir to a directory")
      }
    }
  }

  /// Hardening guides mount /var and its parts with `noexec`. Nil where tasks can start their own files.
  static func execution(below path: String) -> Finding? {
    let directory: String = Files.nearestExisting(path)
    var status: statvfs = statvfs()
    // ST_NOEXEC, which Glibc's module lacks.
    guard statvfs(directory, &status) == 0, status.f_flag & 8 != 0 else { return nil }
    return Finding(
      .warning, "disk",
      "\(directory) is mounted with noexec: tasks cannot start programs and scripts in their directories",
      fix: "mount it without noexec, or set client.alloc_dir to a directory on another file system")
  }

  static func space(
    of directory: String, bytes: (free: UInt64, total: UInt64), inodes: (free: UInt64, total: UInt64),
    collection: ClientConfiguration.GarbageCollection?
  ) -> Finding {
    func percentUsed(_ amount: (free: UInt64, total: UInt64)) -> Double {
      amount.total == 0 ? 0 : 100 - Double(min(amount.free, amount.total)) / Double(amount.total) * 100
    }
    let (used, inodesUsed) = (percentUsed(bytes), percentUsed(inodes))
    let message: String =
      "\(directory) has \(bytes.free >> 20) MiB free; \(Int(used)) % of its space and \(Int(inodesUsed)) % of its inodes are used"
    let fix: String =
      "free space with `serai system gc`, which deletes the files and logs of ended allocations, and `serai image prune`, or move data_dir to a larger disk"
    if bytes.free < 256 << 20 || inodesUsed > 99 { return Finding(.fault, "disk", message, fix: fix) }
    if let collection, used > collection.diskUsageThreshold || inodesUsed > collection.inodeUsageThreshold {
      return Finding(.warning, "disk", message + ", so the logs of ended allocations are deleted at once", fix: fix)
    }
    return bytes.free < 1 << 30 ? Finding(.warning, "disk", message, fix: fix) : .ok("disk", message)
  }
}
