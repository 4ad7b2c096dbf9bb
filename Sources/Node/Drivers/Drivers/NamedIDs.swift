internal import Isolation

/// Finds the user and group ids above 65535 that a job names.
enum NamedIDs {
  /// The words of a text that are such ids: `1000680000:0`, `--uid=1000680000`.
  static func all(in text: some StringProtocol) -> [UInt32] {
    let words = text.utf8.split { !(48...57).contains($0) && !(97...122).contains($0 | 0x20) }
    return words.filter { (5...10).contains($0.count) }.compactMap { UInt32(String(decoding: $0, as: UTF8.self)) }
      .filter { $0 >= IDRangePool.rangeSize && $0 != .max }
  }

  /// Those in variables such as `PUID`, `GROUP_ID` and `RUN_AS_USER`.
  static func all(inEnvironment lines: [String]) -> [UInt32] {
    lines.flatMap { line -> [UInt32] in
      let value: Substring = Substring(line.utf8.drop { $0 != UInt8(ascii: "=") })
      guard value.utf8.count < 256, !line.hasPrefix("NOMAD_") || line.hasPrefix("NOMAD_META_"),
        case let ids = all(in: value), !ids.isEmpty
      else { return [] }
      let name: String = line[..<value.startIndex].uppercased()
      return ["UID", "GID", "USER", "GROUP", "OWN"].contains { name.contains($0) } && !name.contains("UUID") ? ids : []
    }
  }
}
