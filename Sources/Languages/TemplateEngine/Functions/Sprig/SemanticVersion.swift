/// A version of Semantic Versioning 2.0. A leading `v` is allowed, and the minor and patch numbers may be left out.
struct SemanticVersion: Sendable {
  let original: String
  /// The numbers that were written, up to the first wildcard: at most three.
  private(set) var written: [UInt64] = []
  let prerelease: String
  let metadata: String

  /// Major, minor and patch.
  var numbers: [UInt64] { written + repeatElement(0, count: 3 - written.count) }

  /// With `allowsWildcards`, a number may be `x`, `X` or `*`.
  init(_ text: String, allowsWildcards: Bool = false) throws(FunctionFailure) {
    let invalid = FunctionFailure(Quoting.quoted(ByteString(text)) + " is not a semantic version such as 1.2.3")
    var rest = Array(text.utf8).dropFirst(text.utf8.first == UInt8(ascii: "v") ? 1 : 0)
    func takeSuffix(after mark: Unicode.Scalar) throws(FunctionFailure) -> String {
      guard let start = rest.firstIndex(of: UInt8(ascii: mark)) else { return "" }
      let suffix = rest[(start + 1)...]
      rest = rest[..<start]
      for identifier in suffix.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false) {
        let isPadded = identifier.count > 1 && identifier.first == 0x30 && identifier.allSatisfy(\.isDecimalDigit)
        guard !identifier.isEmpty, identifier.allSatisfy({ $0.digit(radix: 36) != nil || $0 == UInt8(ascii: "-") }),
          mark == "+" || !isPadded
        else { throw invalid }
      }
      return String(decoding: suffix, as: UTF8.self)
    }
    let (build, pre) = (try takeSuffix(after: "+"), try takeSuffix(after: "-"))
    let parts = rest.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    guard parts.count <= 3 else { throw invalid }
    (original, prerelease, metadata) = (text, pre, build)
    for (position, part) in parts.enumerated() {
      if allowsWildcards, part.count == 1, part.allSatisfy("xX*".utf8.contains) { continue }
      guard let number = NumberSyntax.unsigned(Array(part), base: 10) else { throw invalid }
      if written.count == position { written.append(number) }
    }
  }

  /// Three numbers, the pre-release and the metadata.
  var canonical: String { text(prerelease: prerelease, metadata: metadata) }

  /// The same numbers with other suffixes, of which an empty one is left out.
  func with(prerelease: String, metadata: String) throws(FunctionFailure) -> SemanticVersion {
    guard !prerelease.utf8.contains(UInt8(ascii: "+")) else {
      throw FunctionFailure("a pre-release cannot have a \"+\"")
    }
    return try SemanticVersion((original.hasPrefix("v") ? "v" : "") + text(prerelease: prerelease, metadata: metadata))
  }

  private func text(prerelease: String, metadata: String) -> String {
    let suffixes = (prerelease.isEmpty ? "" : "-" + prerelease) + (metadata.isEmpty ? "" : "+" + metadata)
    return numbers.map { String($0) }.joined(separator: ".") + suffixes
  }

  /// -1, 0 or 1 as this version has lower, the same or higher precedence.
  func compare(to other: SemanticVersion) -> Int { precedes(other) ? -1 : other.precedes(self) ? 1 : 0 }

  private func precedes(_ other: SemanticVersion) -> Bool {
    if numbers != other.numbers { return numbers.lexicographicallyPrecedes(other.numbers) }
    if prerelease.isEmpty || other.prerelease.isEmpty { return !prerelease.isEmpty }
    // Numeric identifiers come first, the shorter before the longer.
    func rank(_ identifier: Substring) -> (Int, Substring) {
      (identifier.utf8.allSatisfy(\.isDecimalDigit) ? identifier.utf8.count : .max, identifier)
    }
    return prerelease.split(separator: ".").lexicographicallyPrecedes(other.prerelease.split(separator: ".")) {
      rank($0) < rank($1)
    }
  }

  /// The next major (0), minor (1) or patch (2) release. The next patch release of a pre-release is its own release.
  func incremented(at position: Int) throws(FunctionFailure) -> SemanticVersion {
    var next = Array(numbers[...position])
    if position < 2 || prerelease.isEmpty { next[position] &+= 1 }
    next += repeatElement(0, count: 2 - position)
    return try SemanticVersion((original.hasPrefix("v") ? "v" : "") + next.map { String($0) }.joined(separator: "."))
  }
}
