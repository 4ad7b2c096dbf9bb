internal import Codec
internal import Isolation
internal import Model

// Values that several drivers read alike.
extension ConfigDecoder {
  /// Reads each block of a name with a decoder of its own.
  mutating func eachBlock(_ key: String, _ read: (inout ConfigDecoder) -> Void) {
    let all: [JSONObject] = blocks(key)
    for (index, block) in all.enumerated() {
      var inner: ConfigDecoder = nested(block)
      read(&inner)
      finish(inner, as: all.count == 1 ? key : "\(key)[\(index)]")
    }
  }

  /// A duration such as "5m"; nil also for an empty text.
  mutating func duration(_ key: String) -> Nanoseconds? {
    guard let text = string(key), !text.isEmpty else { return nil }
    if let value = Nanoseconds(parsing: text), value >= .zero { return value }
    refuse("\(key) = \"\(text)\" must be a duration such as \"5m\"")
    return nil
  }

  /// A number of bytes, also with a unit such as "64m".
  ///
  /// - Parameter orUnlimited: whether -1 stands for more than any host has.
  mutating func size(_ key: String, orUnlimited: Bool = false) -> UInt64? {
    guard let text = string(key), !text.isEmpty else { return nil }
    if orUnlimited && text == "-1" { return 1 << 62 }
    if let bytes = ContainerOptions.size(parsing: text) { return bytes }
    refuse("\(key) = \"\(text)\" must be a number of bytes, or a number with k, m or g")
    return nil
  }

  /// A list of capabilities by their short names; "all" stands for every one.
  mutating func capabilities(_ key: String) -> [String]? {
    guard let names = strings(key) else { return nil }
    do throws(SandboxError) {
      return try Capability.names(base: [], add: names, drop: [])
    } catch {
      refuse("\(key): \(error.problem) (\"\(error.value)\")")
      return nil
    }
  }

  /// Ranges of user or group ids, written "0,10-15".
  mutating func idRanges(_ key: String) -> [ClosedRange<UInt32>] {
    var ranges: [ClosedRange<UInt32>] = []
    for part in (string(key) ?? "").split(separator: ",") {
      let ends: [UInt32?] = part.split(separator: "-", omittingEmptySubsequences: false).map { end in
        let words: [Substring] = end.split(whereSeparator: \.isWhitespace)
        return words.count == 1 ? UInt32(words[0]) : nil
      }
      guard ends.count <= 2, let first = ends.first ?? nil, let last = ends.last ?? nil, first <= last else {
        refuse("\(key): \"\(part)\" is no id or range of ids")
        continue
      }
      ranges.append(first...last)
    }
    return ranges
  }

  /// What `finish` would throw, as text; nil when nothing is wrong.
  func problem() -> String? {
    do throws(DriverError) {
      try finish()
      return nil
    } catch {
      return error.message
    }
  }

  /// `oom_score_adj`.
  mutating func oomScoreAdjustment() -> Int32? {
    guard let score = int("oom_score_adj") else { return nil }
    if !(0...1000).contains(score) { refuse("oom_score_adj must be between 0 and 1000") }
    return Int32(clamping: score)
  }

  /// `ulimit`.
  mutating func resourceLimits() -> [ResourceLimit] {
    var limits: [ResourceLimit] = []
    for (name, text) in (map("ulimit") ?? [:]).sorted(by: { $0.key < $1.key }) {
      if let limit = UserLimit.parse(name, text) {
        limits.append(limit)
      } else {
        refuse(
          "ulimit.\(name) = \"\(text)\" is not understood: write \"soft:hard\" or one number for both, \"unlimited\" for "
            + "none; the names are \(UserLimit.names.keys.sorted().joined(separator: ", "))")
      }
    }
    return limits
  }

  /// `sysctl`.
  mutating func sysctls() -> [Sysctl] {
    (map("sysctl") ?? [:]).sorted { $0.key < $1.key }.map { Sysctl($0.key, $0.value) }
  }
}
