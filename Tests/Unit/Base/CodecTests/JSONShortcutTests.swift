import Codec
import Testing

/// The quick ways through a JSON text give what the thorough ones give.
@Suite struct JSONShortcutTests {
  @Test(arguments: [
    #"{"Name": "b", "Count": 1}"#, #"{"count": 1, "NAME": "b"}"#, #"{"Name": "a", "Count": 1, "name": "b"}"#,
    #"{"Name": "a", "Count": 1, "N\u0061me": "b"}"#, #"{"": 0, "Nome": "a", "Name": "b", "Count": 1}"#,
  ])
  func theLastKeyOfANameCountsWhereverItStands(text: String) throws {
    let inner = try JSON.decode(Inner.self, from: text)
    #expect(inner.name == "b" && inner.count == 1)
  }

  @Test(arguments: ["null", "[]", #"{"a\n": [1, 2.50, {}, [], "\u003c\"", "ü"], "b": {"c": true}}"#])
  func indentingEqualsDecodingAndEncoding(text: String) throws {
    #expect(try JSON.indented(Array(text.utf8)) == JSON.text(try JSON.decode(JSONValue.self, from: text), pretty: true))
    #expect(throws: CodecError.self) { try JSON.indented(Array(text.utf8) + [0x2C]) }
  }
}
