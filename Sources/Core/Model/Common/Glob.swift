/// A name in which `*` stands for any run of bytes.
package struct Glob: Sendable, Equatable {
  private static let star: UInt8 = UInt8(ascii: "*")
  private let pattern: [UInt8]

  package init(_ text: String) { pattern = Array(text.utf8) }

  /// The number of bytes that are not `*`. Of the globs that match a name, the one with the most is the closest.
  package var literalCount: Int { pattern.count { $0 != Self.star } }

  /// The bytes that every match begins with.
  package var literalPrefix: ArraySlice<UInt8> { pattern.prefix { $0 != Self.star } }

  package func matches(_ text: String) -> Bool {
    let bytes: String.UTF8View = text.utf8
    var (place, position): (Int, String.Index) = (0, bytes.startIndex)
    // Where to go on when the last star has to take one more byte.
    var retry: (place: Int, position: String.Index)?
    while position < bytes.endIndex {
      if place < pattern.count, pattern[place] == Self.star {
        place += 1
        if place == pattern.count { return true }
        retry = (place, position)
      } else if place < pattern.count, pattern[place] == bytes[position] {
        (place, position) = (place + 1, bytes.index(after: position))
      } else if let last = retry {
        (place, position) = (last.place, bytes.index(after: last.position))
        retry = (place, position)
      } else {
        return false
      }
    }
    return pattern[place...].allSatisfy { $0 == Self.star }
  }
}
