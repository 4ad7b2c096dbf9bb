import Testing

@testable import State

@Suite struct KeyOrderTests {
  /// Texts that `==` takes for the same although their bytes differ are two keys: the Kelvin sign is no K, and an accent of
  /// its own no accented letter.
  @Test func keysAreOrderedByTheirBytes() {
    let texts = ["", "K", "Ka", "\u{212A}", "\u{212A}a", "a", "b", "e\u{301}", "\u{E9}", "z"]
    func bytes(_ first: String, _ second: String) -> [[UInt8]] { [Array(first.utf8), Array(second.utf8)] }
    for (a, b) in texts.flatMap({ a in texts.map { (a, $0) } }) {
      for (c, d) in texts.flatMap({ c in texts.map { (c, $0) } }) {
        let (left, right) = (bytes(a, b), bytes(c, d))
        let expected =
          left[0] == right[0]
          ? left[1].lexicographicallyPrecedes(right[1]) : left[0].lexicographicallyPrecedes(right[0])
        #expect((JobKey(a, b) < JobKey(c, d)) == expected)
        #expect((VariableKey(a, b) < VariableKey(c, d)) == expected)
      }
    }
  }
}
