internal import Codec
internal import Devices
internal import Linux

/// The user-space part of a newer driver in an image, with which CUDA works on an older kernel module.
///
/// Source: NVIDIA's "CUDA Compatibility" guide, on forward compatibility.
struct CompatDriver {
  let directory: String
  let version: DottedVersion
  let cudaVersion: String
  /// The names of its libraries.
  let libraries: [String]

  /// The first driver branch of each CUDA release, for libraries that do not tell theirs.
  private static let releases: [(branch: UInt64, cuda: String)] = [
    (410, "10.0"), (418, "10.1"), (440, "10.2"), (450, "11.0"), (455, "11.1"), (460, "11.2"), (465, "11.3"),
    (470, "11.4"), (495, "11.5"), (510, "11.6"), (515, "11.7"), (520, "11.8"), (525, "12.0"), (530, "12.1"),
    (535, "12.2"), (545, "12.3"), (550, "12.4"), (555, "12.5"), (560, "12.6"), (570, "12.8"), (575, "12.9"),
    (580, "13.0"), (590, "13.1"),
  ]

  /// Nil if the image has none, or none that is of use with this driver. Blocks.
  init?(in view: RootView, for host: NVIDIADriver) {
    let directory: String = host.compatDirectory
    // On consumer cards it would fail every program with error 804.
    guard !host.gpus.contains(where: { $0.brand.hasPrefix("geforce") || $0.brand.hasPrefix("titan") }) else {
      return nil
    }
    let names: [String] = view.names(in: directory).filter {
      $0.hasPrefix("lib") && $0.contains(".so") && view.kind(of: "\(directory)/\($0)") == .regular
    }
    let stem: String = "libcuda.so."
    let candidates: [String] = names.filter { $0.hasPrefix(stem) && $0.dropFirst(stem.count).contains(".") }
    guard candidates.count == 1, let own = DottedVersion(candidates[0].dropFirst(stem.count)),
      let running = DottedVersion(host.version), own > running
    else { return nil }
    let note: JSONValue? = view.open("\(directory)/\(candidates[0])").flatMap(Self.note)
    if let branches = note?["Driver"]?.arrayValue {
      guard branches.contains(where: { $0.integer(in: 0...100_000).map { UInt64($0) } == running.major }) else {
        return nil
      }
    } else {
      guard own.major > running.major else { return nil }
    }
    (self.directory, version, libraries) = (directory, own, names)
    cudaVersion = note?["CUDA Version"]?.stringValue ?? Self.releases.last { $0.branch <= own.major }?.cuda ?? ""
  }

  /// The JSON in the ELF note in which newer libraries tell their CUDA version and the driver branches that they work with.
  private static func note(of file: OpenFile) -> JSONValue? {
    func read(_ count: Int?, at offset: Int?) -> [UInt8] {
      guard let count, let offset, count > 0 else { return [] }
      return (try? file.descriptor.read(upTo: min(count, 1 << 16), at: Int64(offset))) ?? []
    }
    let header: [UInt8] = read(64, at: 0)
    guard header.starts(with: [0x7F, 0x45, 0x4C, 0x46, 2]) else { return nil }
    let sections: [UInt8] = read(header.number(at: 60, bytes: 2).map { $0 * 64 }, at: header.number(at: 40, bytes: 8))
    // 7: SHT_NOTE.
    for place in stride(from: 0, to: sections.count, by: 64) where sections.number(at: place + 4) == 7 {
      let note: [UInt8] = read(sections.number(at: place + 32, bytes: 8), at: sections.number(at: place + 24, bytes: 8))
      guard note.dropFirst(12).starts(with: "NVIDIA Corporation\0".utf8) else { continue }
      let text: [UInt8] = Array(note.dropFirst(12).drop { $0 != UInt8(ascii: "{") }.prefix { $0 != 0 })
      if let value = try? JSON.decode(JSONValue.self, from: text), value["Driver"] != nil { return value }
    }
    return nil
  }
}
