internal import Linux

/// What the kernel driver tells in /proc.
///
/// Source: the NVIDIA driver's README, "Using the /proc File System Interface", and the MIG User Guide, "Device Nodes and
/// Capabilities".
enum DriverProcFiles {
  private static let root: String = "/proc/driver/nvidia"

  /// The PCI addresses of the GPUs that the driver is bound to; nil where it does not tell.
  static func busIDs() -> [String]? {
    try? FileDescriptor.open("\(root)/gpus", [.readOnly, .directory]).entries().map(\.name).sorted()
  }

  static func minor(of uuid: String) -> Int? {
    let texts: [String] = (busIDs() ?? []).map { read("\(root)/gpus/\($0)/information") }
    return texts.first { word(after: ["GPU", "UUID:"], in: $0) == uuid }
      .flatMap { word(after: ["Device", "Minor:"], in: $0) }.flatMap { Int($0) }
  }

  /// The major number of a character device driver.
  static func major(of driver: String, in devices: String = read("/proc/devices")) -> UInt32? {
    for line in devices.split(separator: "\n") {
      if line.hasPrefix("Block") { break }
      let words: [Substring] = line.split(separator: " ")
      if words.count == 2, words[1] == driver { return UInt32(words[0]) }
    }
    return nil
  }

  /// The minor number of the capability node of a GPU instance, or of a compute instance in it.
  static func capabilityMinor(gpu: Int, gpuInstance: Int, computeInstance: Int?) -> UInt32? {
    let instance: String = "gi\(gpuInstance)" + (computeInstance.map { "/ci\($0)" } ?? "")
    let number: String? =
      word(after: ["DeviceFileMinor:"], in: read("\(root)/capabilities/gpu\(gpu)/mig/\(instance)/access"))
      ?? word(after: ["gpu\(gpu)/\(instance)/access"], in: read("/proc/driver/nvidia-caps/mig-minors"))
    return number.flatMap { UInt32($0) }
  }

  /// The word that follows the given ones at the start of a line.
  static func word(after key: [Substring], in text: String) -> String? {
    for line in text.split(separator: "\n") where line.hasPrefix(key[0]) {
      let words: [Substring] = line.split(whereSeparator: \.isWhitespace)
      if words.count > key.count, words.starts(with: key) { return String(words[key.count]) }
    }
    return nil
  }

  static func read(_ path: String) -> String { (try? Files.readText(path)) ?? "" }
}
