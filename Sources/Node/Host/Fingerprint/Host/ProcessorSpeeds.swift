internal import Linux

extension ProcessorInfo {
  /// What Nomad assumes of a core whose speed nothing tells.
  static let assumedMHz: Int = 1000

  /// Reads the host. Blocks.
  ///
  /// - Parameter sysfs: where sysfs is mounted.
  init(cpuinfo: String, sysfs: String) {
    let folder: String = sysfs + "/devices/system/cpu"
    func kiloHertz(_ core: String) -> Int? {
      ["base_frequency", "cpuinfo_max_freq"].lazy.compactMap { HostFiles.number("\(folder)/\(core)/cpufreq/\($0)") }
        .first { (1000...100_000_000).contains($0) }
    }
    self.init(cpuinfo: cpuinfo, cpufreqKiloHertz: kiloHertz("cpu0"))
    guard Self(cpuinfo: cpuinfo).frequencyMHz == 0 else { return }
    // arm64, whose cores may be of several kinds.
    let speeds: [Int] = (0..<logicalCores).compactMap { kiloHertz("cpu\($0)") }
    if !speeds.isEmpty {
      frequencyMHz = speeds.reduce(0, +) / speeds.count / 1000
      return
    }
    let firmware: [Int?] = [
      Self.megaHertz(inSMBIOS: (try? Files.read(sysfs + "/firmware/dmi/entries/4-0/raw", limit: 4096)) ?? []),
      HostFiles.number(folder + "/cpu0/acpi_cppc/nominal_freq"),
    ]
    frequencyMHz = firmware.compactMap { $0 }.first { (1...100_000).contains($0) } ?? Self.assumedMHz
  }

  /// "Current Speed" of an SMBIOS processor structure (DSP0134, type 4), which is what virtual machines on arm64 tell.
  private static func megaHertz(inSMBIOS entry: [UInt8]) -> Int? {
    entry.count > 0x17 ? Int(entry[0x16]) | Int(entry[0x17]) << 8 : nil
  }
}
