/// A constraint of `semverCompare`, such as `>= 1.2, < 3 || ^4.1`.
struct VersionRange {
  private typealias Condition = (SemanticVersion) -> Bool

  /// A version must meet all conditions of one alternative.
  private let alternatives: [[Condition]]

  init(_ text: String) throws {
    alternatives = try text.split(separator: "||", omittingEmptySubsequences: false).map(Self.conditions)
  }

  func contains(_ version: SemanticVersion) -> Bool {
    alternatives.contains { $0.allSatisfy { $0(version) } }
  }

  private static func conditions(_ text: Substring) throws -> [Condition] {
    var words = text.split { $0 == "," || $0.isWhitespace }[...]
    guard !words.isEmpty else { throw FunctionFailure("a version constraint cannot be empty") }
    var conditions: [Condition] = []
    while let word = words.popFirst() {
      let symbol = word.prefix { "=!<>~^".contains($0) }
      let bound = symbol.count == word.count ? words.popFirst() ?? "" : word.dropFirst(symbol.count)
      if symbol.isEmpty, words.first == "-" {
        words.removeFirst()
        conditions += [try condition(">=", bound), try condition("<=", words.popFirst() ?? "")]
      } else {
        conditions.append(try condition(symbol, bound))
      }
    }
    return conditions
  }

  private static func condition(_ symbol: Substring, _ text: Substring) throws -> Condition {
    let bound = try SemanticVersion(String(text), allowsWildcards: true)
    let written = bound.written
    let isPartial = written.count < 3
    /// From the bound on, as long as the first `count` numbers stay.
    func series(_ count: Int) -> Condition {
      { $0.compare(to: bound) >= 0 && $0.numbers.starts(with: written.prefix(count)) }
    }
    let matches: Condition = series(3)
    let equals: Condition = { isPartial ? matches($0) : $0.compare(to: bound) == 0 }
    let exceeds: Condition = { $0.compare(to: bound) > 0 && !equals($0) }
    let test: Condition
    switch symbol {
    case "", "=": test = equals
    case "!=" where !isPartial: return { !equals($0) }
    case "!=": test = { !equals($0) }
    case ">": test = exceeds
    case "<=", "=<": test = { !exceeds($0) }
    case "<": test = { $0.compare(to: bound) < 0 }
    case ">=", "=>": test = series(0)
    case "~", "~>": test = series(written == [0, 0, 0] ? 0 : 2)
    case "^": test = series((written.firstIndex { $0 != 0 } ?? 2) + 1)
    default: throw FunctionFailure("\"\(symbol)\" is not an operator of version constraints")
    }
    // A pre-release takes part only where the bound is one too.
    return { ($0.prerelease.isEmpty || !bound.prerelease.isEmpty) && test($0) }
  }
}
