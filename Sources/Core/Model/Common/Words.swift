/// "1 node", "2 nodes".
public func counted(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }

/// "a", "a and b", "a, b and c".
public func listed(_ items: [String], last word: String = "and") -> String {
  guard let last = items.last, items.count > 1 else { return items.first ?? "" }
  return "\(items.dropLast().joined(separator: ", ")) \(word) \(last)"
}

/// What a sentence says of one node or of several.
public enum NodeVerb: Sendable {
  case be, have, lack, fail

  /// Such as "has" or "have".
  public func form(isPlural: Bool) -> String {
    switch self {
    case .be: isPlural ? "are" : "is"
    case .have: isPlural ? "have" : "has"
    case .lack: isPlural ? "lack" : "lacks"
    case .fail: isPlural ? "do not" : "does not"
    }
  }
}
