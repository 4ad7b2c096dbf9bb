/// Selects metrics by the beginning of their dotted names: `prefix_filter` and `filter_default`.
public struct PrefixFilter: Sendable, Equatable {
  private var allowed: [String] = []
  private var blocked: [String] = []
  private var allowsOthers: Bool = true

  /// Allows everything.
  public init() {}

  /// Rules are `+PREFIX` to allow and `-PREFIX` to block. Nil if one is neither; empty ones are skipped.
  public init?(rules: [String], allowsOthers: Bool) {
    self.allowsOthers = allowsOthers
    for rule in rules where !rule.isEmpty {
      let prefix = String(decoding: rule.utf8.dropFirst(), as: UTF8.self)
      switch rule.utf8.first {
      case UInt8(ascii: "+"): allowed.append(prefix)
      case UInt8(ascii: "-"): blocked.append(prefix)
      default: return nil
      }
    }
  }

  /// The longest prefix that matches decides. Of two equal ones, that which blocks.
  public func allows(_ name: String) -> Bool {
    func longest(_ prefixes: [String]) -> Int {
      prefixes.reduce(-1) { name.utf8.starts(with: $1.utf8) ? max($0, $1.utf8.count) : $0 }
    }
    let (allowing, blocking) = (longest(allowed), longest(blocked))
    return allowing < 0 && blocking < 0 ? allowsOthers : allowing > blocking
  }
}
