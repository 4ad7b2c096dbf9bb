public import Linux

/// How fast a cgroup may read and write each of some block devices. 0 is no limit.
public struct DiskRates: Sendable, Equatable {
  /// Whole disks as `major:minor`: the kernel takes no partition.
  public var devices: [String] = []
  /// Bytes read in a second.
  public var readBytes: UInt64 = 0
  /// Bytes written in a second.
  public var writeBytes: UInt64 = 0
  /// Read requests in a second.
  public var readOperations: UInt64 = 0
  /// Write requests in a second.
  public var writeOperations: UInt64 = 0

  /// No limit.
  public init() {}

  /// The limits that are set, with their key in cgroup v2's io.max and their file in cgroup v1.
  var settings: [(key: String, file: String, value: UInt64)] {
    // cgroup v2 refuses a limit of 1.
    let all: [(key: String, file: String, value: UInt64)] = [
      ("rbps", "blkio.throttle.read_bps_device", readBytes),
      ("wbps", "blkio.throttle.write_bps_device", writeBytes),
      ("riops", "blkio.throttle.read_iops_device", readOperations == 1 ? 2 : readOperations),
      ("wiops", "blkio.throttle.write_iops_device", writeOperations == 1 ? 2 : writeOperations),
    ]
    return all.filter { $0.value != 0 }
  }

  /// What cgroup v2's io.max takes, one write for each.
  var unifiedLines: [String] {
    if settings.isEmpty { return [] }
    let limits: String = settings.map { "\($0.key)=\($0.value)" }.joined(separator: " ")
    return devices.map { "\($0) \(limits)" }
  }

  /// The host's disks, and the loop devices that hold one of these paths. A host has a loop device for each allocation with a disk
  /// of its own, and the first limit on a device stalls its queue, so those of others are left alone. Blocks.
  public static func devices(holding paths: [String]) throws(SystemError) -> [String] {
    let used: [String] = paths.compactMap { try? FileStatus.of($0).device }.map(text(ofDevice:))
    let names: [String] = try FileDescriptor.open("/sys/block", [.readOnly, .directory]).entries().map(\.name)

    return names.sorted().compactMap { name in
      let number: String = CgroupFile.word("/sys/block/\(name)/dev")
      if name.hasPrefix("loop") { return used.contains(number) ? number : nil }

      // The paths of a multipath NVMe disk are hidden, and a drive without a medium has no size.
      let isDisk: Bool =
        CgroupFile.word("/sys/block/\(name)/hidden") != "1" && CgroupFile.word("/sys/block/\(name)/size") != "0"
      return isDisk && !number.isEmpty ? number : nil
    }
  }

  /// Undoes makedev(3), for the 12 and 20 bits that the kernel has.
  private static func text(ofDevice device: UInt64) -> String {
    let major: UInt64 = device >> 8 & 0xfff
    let minor: UInt64 = device & 0xff | device >> 12 & 0xfff00
    return "\(major):\(minor)"
  }
}

extension CgroupV1 {
  func apply(_ rates: DiskRates, to path: String) throws(SystemError) {
    guard let mount = mounts["blkio"] else {
      throw SystemError("limit the disk traffic of", path, .notSupported, advice: "mount cgroup v1's blkio controller")
    }
    for setting in rates.settings {
      try CgroupFile.write("\(mount)/\(path)/\(setting.file)", each: rates.devices.map { "\($0) \(setting.value)" })
    }
  }
}
