import Codec
import Testing

@Suite struct ByteKeyedMapTests {
  @Test func keysThatDifferInNormalizationSurviveBothFormats() throws {
    let map = try JSON.decode(
      ByteKeyedMap.self, from: #"{"caf\u00e9": "1", "cafe\u0301": "2", "": "", "a": "x", "a": "y"}"#)
    #expect(map.entries.map(\.value) == ["", "y", "2", "1"])
    #expect(try JSON.decode(ByteKeyedMap.self, from: JSON.encode(map)) == map)
    #expect(try Binary.decode(Holder<ByteKeyedMap>.self, from: Binary.encode(Holder(value: map))).value == map)
  }

  @Test func itIsEncodedAsADictionaryIs() {
    let plain: [String: String] = ["": "", "b": "2", "a": ""]
    #expect(Binary.encode(Holder(value: ByteKeyedMap(plain))) == Binary.encode(Holder(value: plain)))
    #expect(JSON.text(ByteKeyedMap(plain)) == JSON.text(plain))
  }

  @Test func aSeparatorBeforeACombiningMarkSeparates() {
    #expect("a,\u{301}b,,".split(atASCII: ",") == ["a", "\u{301}b"])
    #expect("k=\u{301}=v".cut(atFirst: "=")?.after == "\u{301}=v" && "k".cut(atFirst: "=") == nil)
  }

  private struct Holder<Value: FieldValue>: Record {
    var value: Value = .zeroValue
    init() {}
    init(value: Value) { self.value = value }
    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Value", &value) }
  }
}
