import BaseEncoding
import Testing

struct TextDecodingTests {
  @Test func percentEscapesAreDecodedOnce() {
    #expect(PercentEscapes.decode("a%2Fb%c3%A9+%2541".utf8) == Array("a/bé+%41".utf8))
    #expect(PercentEscapes.decodeLeniently("%41%FF".utf8) == "A\u{FFFD}")
  }

  @Test(arguments: ["%", "a%4", "%4g", "%+1", "100% sure"])
  func aStrayPercentSignIsRefusedOrKept(text: String) {
    #expect(PercentEscapes.decode(text.utf8) == nil)
    #expect(PercentEscapes.decodeLeniently(text.utf8) == text)
  }

  @Test func theFirstScalarMustBeWellFormed() {
    #expect(UTF8.firstScalar(of: Array("a€".utf8)[1...] + [0xFF]) == "€")

    // Nothing, a truncated sequence, an overlong one and a surrogate.
    for bytes in [[], [0xE2, 0x82], [0xC0, 0x80], [0xED, 0xA0, 0x80]] as [ArraySlice<UInt8>] {
      #expect(UTF8.firstScalar(of: bytes) == nil, "\(bytes)")
    }
  }
}
