/// The right-hand side of a `version` or `semver` constraint: comma-separated comparisons that must all hold, such as
/// `>= 1.0, < 1.4`.
struct VersionConstraint: Sendable {
  /// How pre-releases are treated and which operators there are.
  enum Flavour: Hashable, Sendable {
    /// `version`: a pre-release never satisfies a range of releases; `~>` is available.
    case version
    /// `semver`: the order of Semantic Versioning 2.0 alone decides; there is no `~>`.
    case semver
  }

  /// A bound, and where a version may lie relative to it.
  private struct Requirement: Sendable {
    let bound: Version
    let orders: Set<Version.Order>
    /// `~>`: only the last number that the bound writes may grow.
    let staysInSeries: Bool
  }

  private static let operators: [Substring: Set<Version.Order>] = [
    "": [.equal], "=": [.equal], "!=": [.less, .greater], ">": [.greater], "<": [.less], ">=": [.greater, .equal],
    "<=": [.less, .equal], "~>": [.greater, .equal],
  ]

  private let flavour: Flavour
  private var requirements: [Requirement] = []

  /// Reads the list; nil when any part of it isn't an optional operator and a version.
  init?(_ text: String, flavour: Flavour) {
    self.flavour = flavour
    for part in text.split(separator: ",", omittingEmptySubsequences: false) {
      let trimmed = part.trimmingWhitespace()
      let symbol = trimmed.prefix { "=!<>~".contains($0) }
      let operand = trimmed.dropFirst(symbol.count).trimmingWhitespace()
      guard let orders = Self.operators[symbol], flavour == .version || symbol != "~>",
        let bound = Version(operand, grammar: flavour == .version ? .lenient : .semantic)
      else { return nil }
      requirements.append(Requirement(bound: bound, orders: orders, staysInSeries: symbol == "~>"))
    }
  }

  /// Whether the text is a version that meets every requirement.
  func isSatisfied(by text: String) -> Bool {
    guard let version = Version(text, grammar: flavour == .version ? .lenient : .semantic) else { return false }
    return isSatisfied(by: version)
  }

  func isSatisfied(by version: Version) -> Bool {
    requirements.allSatisfy { requirement in
      let (bound, orders) = (requirement.bound, requirement.orders)
      guard orders.contains(version.order(relativeTo: bound)) else { return false }
      // `>= 0.6.1` must not let `1.3.0-beta1` in: a range holds only the pre-releases of a bound that is one itself.
      let isRange = orders.contains(.less) != orders.contains(.greater)
      if flavour == .version, isRange, version.isPrerelease, !bound.isPrerelease || version.segments != bound.segments {
        return false
      }
      guard requirement.staysInSeries else { return true }
      return version.isPrerelease == bound.isPrerelease && version.segments.count >= bound.segments.count
        && version.segments.starts(with: bound.segments.prefix(bound.writtenSegmentCount - 1))
    }
  }
}

extension StringProtocol {
  /// The text without leading and trailing ASCII white space.
  func trimmingWhitespace() -> SubSequence {
    func isSpace(_ character: Character) -> Bool {
      character == " " || character == "\t" || character == "\n" || character == "\r" || character == "\r\n"
        || character == "\u{0B}" || character == "\u{0C}"
    }
    let head = drop(while: isSpace)
    guard let last = head.lastIndex(where: { !isSpace($0) }) else { return head[head.startIndex..<head.startIndex] }
    return head[...last]
  }
}
