/// Removes secrets from the texts that a node reports, such as a driver's error.
///
/// An error rarely quotes a value as it was. It quotes the host of a URL in lower case, one component of a path, or the first
/// hundred bytes. So whole values are not all that is searched for: every run of `fragmentBytes` that a text shares with a
/// secret is removed, in either case.
///
/// Text that the job itself contains stays. Whoever reads events can read the job, and if a database's user is "postgres",
/// then "image [redacted]:16" would reveal the value instead of hiding it.
package struct SecretRedactor {
  /// Up to eight bytes in lower case, as a number.
  private typealias Fragment = UInt64

  /// Any text may contain a shorter value.
  private static let shortestSecretBytes: Int = 4
  private static let fragmentBytes: Int = MemoryLayout<Fragment>.size
  /// The rest of a longer text is dropped, which bounds the memory of a search.
  private static let longestTextBytes: Int = 64 << 10
  private static let replacement: [UInt8] = Array("[redacted]".utf8)
  /// The details of events hold these, and decisions read them.
  private static let truthValues: [[UInt8]] = [Array("true".utf8), Array("false".utf8)]

  /// The secrets, by the length of the fragments that are searched for.
  private let secrets: [Int: [[UInt8]]]
  private let publicTexts: [String]

  package init(secrets: [[UInt8]], publicTexts: [String]) {
    let searched = secrets.filter { $0.count >= Self.shortestSecretBytes && !Self.truthValues.contains($0) }
    self.secrets = Dictionary(grouping: searched) { min($0.count, Self.fragmentBytes) }
    self.publicTexts = publicTexts
  }

  /// The text with `[redacted]` in the place of each stretch that comes from secrets.
  package func callAsFunction(_ text: String) -> String {
    if secrets.isEmpty { return text }

    let bytes = Array(text.utf8.prefix(Self.longestTextBytes))
    var isSecret = [Bool](repeating: false, count: bytes.count)
    for length in secrets.keys {
      let leaked = leakedFragments(in: bytes, length: length)
      Self.forEachFragment(of: bytes, length: length) { fragment, start in
        guard leaked.contains(fragment) else { return }
        for index in start..<start + length { isSecret[index] = true }
      }
    }

    var result: [UInt8] = []
    for index in bytes.indices {
      if !isSecret[index] {
        result.append(bytes[index])
      } else if index == 0 || !isSecret[index - 1] {
        result += Self.replacement
      }
    }
    return String(decoding: result, as: UTF8.self)
  }

  /// The fragments of a text that a secret has too, and no public text.
  private func leakedFragments(in text: [UInt8], length: Int) -> Set<Fragment> {
    var present: Set<Fragment> = []
    Self.forEachFragment(of: text, length: length) { fragment, _ in present.insert(fragment) }

    var leaked: Set<Fragment> = []
    for secret in secrets[length] ?? [] {
      Self.forEachFragment(of: secret, length: length) { fragment, _ in
        if present.contains(fragment) { leaked.insert(fragment) }
      }
    }

    for known in publicTexts where !leaked.isEmpty {
      Self.forEachFragment(of: Array(known.utf8), length: length) { fragment, _ in leaked.remove(fragment) }
    }
    return leaked
  }

  private static func forEachFragment(of bytes: [UInt8], length: Int, _ body: (Fragment, _ start: Int) -> Void) {
    assert((shortestSecretBytes...fragmentBytes).contains(length))
    let mask = Fragment.max >> (UInt8.bitWidth * (fragmentBytes - length))
    let capitals = UInt8(ascii: "A")...UInt8(ascii: "Z")

    var fragment: Fragment = 0
    for (index, byte) in bytes.enumerated() {
      let lowercased = capitals.contains(byte) ? byte - capitals.lowerBound + UInt8(ascii: "a") : byte
      fragment = (fragment << UInt8.bitWidth | Fragment(lowercased)) & mask
      if index + 1 >= length { body(fragment, index + 1 - length) }
    }
  }
}
