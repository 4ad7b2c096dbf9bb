import Codec

/// "1 node", "2 nodes".
func counted(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }

/// "a", "a and b", "a, b and c".
func listed(_ items: [String], last word: String = "and") -> String {
  guard let last = items.last, items.count > 1 else { return items.first ?? "" }
  return "\(items.dropLast().joined(separator: ", ")) \(word) \(last)"
}

extension Timestamp {
  var wholeSecond: Timestamp { Timestamp(nanoseconds: nanoseconds - nanoseconds % Nanoseconds.seconds(1).count) }
}
