internal import Linux

/// The kinds of devices that any job may take: none of them leads to the host's disks, memory, consoles, input, clock or power.
/// A kind is told by the device's number, never by its name in /dev.
struct HarmlessDevices {
  /// Character devices with numbers that are the same on every host; without minors, all of the major.
  private static let fixed: [(major: UInt32, minors: ClosedRange<UInt32>?)] = [
    (1, 3...3), (1, 5...5), (1, 7...9), (5, 0...0), (5, 2...2),  // null, zero, full, random, urandom, tty, ptmx
    (4, 64...255), (166, nil), (188, nil), (204, nil),  // serial ports
    (10, 200...200), (10, 238...238), (108, 0...0),  // tun, vhost-net, ppp
    (10, 183...183), (10, 229...229), (10, 232...232),  // hwrng, fuse, kvm
    (195, nil), (226, nil), (261, nil),  // NVIDIA, DRM, accelerators
    (14, nil), (116, nil), (81, nil), (212, nil),  // sound, video, TV
    (6, nil), (180, 0...15),  // printers
    (231, 192...255),  // InfiniBand verbs
  ]
  /// Drivers that get their major, or their minor of major 10, when they are loaded.
  private static let named: Set<Substring> = [
    "apex", "cec", "dxg", "hailo_chardev", "kfd", "lirc", "BaseRemoteCtl", "media", "nvidia-caps", "nvidia-uvm",
    "nvidia-nvswitch", "rdma_cm", "sgx_enclave",
  ]
  private static let miscMajor: UInt32 = 10
  private static let usbMajor: UInt32 = 189

  private let majors: Set<UInt32>
  private let miscMinors: Set<UInt32>
  private let sys: String

  /// - Parameters:
  ///   - devices: the text of /proc/devices.
  ///   - misc: the text of /proc/misc.
  init(devices: String, misc: String, sys: String = "/sys") {
    func numbers(_ lines: ArraySlice<Substring>) -> Set<UInt32> {
      let rows: [[Substring]] = lines.map { $0.split(separator: " ") }
      return Set(rows.filter { $0.count == 2 && Self.named.contains($0[1]) }.compactMap { UInt32($0[0]) })
    }
    majors = numbers(devices.split(separator: "\n").prefix { $0 != "Block devices:" })
    miscMinors = numbers(misc.split(separator: "\n")[...])
    self.sys = sys
  }

  /// Those of this host. Without a table, the devices that it names are not among them.
  static func ofThisHost() -> HarmlessDevices {
    HarmlessDevices(
      devices: (try? Files.readText("/proc/devices")) ?? "", misc: (try? Files.readText("/proc/misc")) ?? "")
  }

  /// Whether a character device is among them. No block device is.
  func contains(major: UInt32, minor: UInt32) -> Bool {
    if major == Self.usbMajor { return isHarmlessUSB(minor: minor) }
    return Self.fixed.contains { $0.major == major && $0.minors?.contains(minor) != false } || majors.contains(major)
      || (major == Self.miscMajor && miscMinors.contains(minor))
  }

  /// A raw USB node lets its user take the device from its driver, so it must be no keyboard, disk, hub or network adapter.
  private func isHarmlessUSB(minor: UInt32) -> Bool {
    let directory: String = "\(sys)/dev/char/\(Self.usbMajor):\(minor)"
    guard let entries = try? FileDescriptor.open(directory, [.readOnly, .directory]).entries() else { return false }
    return entries.filter { $0.name.contains(":") }.allSatisfy { interface in
      let path: String = "\(directory)/\(interface.name)"
      guard let kind = try? Files.readText(path + "/bInterfaceClass") else { return false }
      return !["03", "08", "09"].contains(kind.prefix(2)) && !Files.exists(path + "/net")
    }
  }
}
