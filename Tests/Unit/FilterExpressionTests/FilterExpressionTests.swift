import Codec
import FilterExpression
import Glibc
import Testing

/// A record with a field of every kind.
private struct Sample: Record {
  struct Part: Record {
    var name = ""
    var size = 0
    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Size", &size)
    }
  }

  var id = "a1"
  var count = 3
  var ratio = 0.5
  var isOn = true
  var tags = ["red", "blue"]
  var sizes = [1, 2, 30]
  var meta = ["env": "prod", "zone.id": "z-1"]
  var part = Part()
  var parts: [Part] = []

  init() {
    part.name = "inner"
    part.size = 7
    for (name, size) in [("left", 1), ("right", 2)] {
      var part = Part()
      part.name = name
      part.size = size
      parts.append(part)
    }
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Count", &count)
    v.field(3, "Ratio", &ratio)
    v.field(4, "IsOn", &isOn)
    v.field(5, "Tags", &tags)
    v.field(6, "Sizes", &sizes)
    v.field(7, "Meta", &meta)
    v.field(8, "Part", &part)
    v.field(9, "Parts", &parts)
  }
}

@Suite struct FilterExpressionTests {
  @Test(
    arguments: [
      ("ID == a1", true), ("ID==\"a1\"", true), ("ID != `a1`", false), ("Count == 3", true), ("Count == \"0x3\"", true),
      ("IsOn == true", true), ("Ratio == 0.5", true), ("Tags contains red", true), ("red in Tags", true),
      ("green not in Tags", true), ("Tags not contains red", false), ("Sizes contains 30", true), ("env in Meta", true),
      ("Meta.env == prod", true), ("Meta.other == prod", false), ("Meta.other != prod", true),
      ("Meta.other is empty", true), ("\"/Meta/zone.id\" == \"z-1\"", true),
      ("Meta[\"zone.id\"] matches \"^z-\"", true),
      ("ID matches `^[ab]\\d$`", true), ("ID not matches x", true), ("ID contains a", true), ("Part.Size == 7", true),
      ("Parts.Name == right", true), ("Parts.Name == up", false), ("Tags is empty", false), ("Tags is not empty", true),
      ("not ID == b or Count == 4", true), ("(ID == b or Count == 3) and IsOn == 1", true),
      ("ID == b and Count == 3 or IsOn == true", true), ("any Parts as p { p.Size == 2 }", true),
      ("all Parts as p { p.Size == 2 }", false), ("all Parts as i, p { p.Size != 9 }", true),
      ("any Meta as k, v { k == env and v == prod }", true), ("any Tags as t { t == blue }", true),
      ("not not ID == a1", true), ("Part is nil", false), ("Part is not nil", true), ("Meta.other is nil", true),
      ("Meta.env is not nil", true), ("Tags is nil", false), ("Tags.1 == blue", true), ("Tags.0 == blue", false),
      ("Parts.1.Size == 2", true), ("Parts[0].Name == right", false), ("\"/Parts/0/Name\" == left", true),
      ("Parts.2 is nil", true), ("Parts.99999999999999999999.Size == 1", false), ("Meta.a/b == 1", false),
    ]) func aFilterSelects(text: String, expected: Bool) throws
  {
    #expect(try FilterExpression(text).selects(Sample()) == expected)
  }

  @Test(
    arguments: [
      "", "ID", "ID ==", "ID = 3", "== 3", "ID == \"a", "ID == a and", "(ID == a", "ID == a)", "ID is", "ID is full",
      "ID matches \"(\"", "3 == ID", "ID == 3x", "any Tags as { t == 1 }", "any Tags as t t == 1", "ID. == 3",
      "ID[x] == 3",
    ]) func whatIsNoFilterIsRefused(text: String)
  { #expect(throws: FilterError.self) { try FilterExpression(text) } }

  @Test(
    arguments: [
      "Nothing == 3", "Count is empty", "Count matches 3", "Tags == red", "Count == x", "IsOn == 3", "ID.x == 3",
      "Part == 3", "any ID as x { x == 1 }",
    ]) func whatAFieldCannotDoIsRefused(text: String) throws
  {
    let filter = try FilterExpression(text)
    #expect(throws: FilterError.self) { try filter.selects(Sample()) }
  }

  @Test func nestingAndLengthAreBounded() {
    let deep = String(repeating: "(", count: 5000) + "ID == a" + String(repeating: ")", count: 5000)
    #expect(throws: FilterError.self) { try FilterExpression(deep) }
    let deep2 = String(repeating: "(", count: 500) + "ID == a" + String(repeating: ")", count: 500)
    #expect(throws: FilterError.self) { try FilterExpression(deep2) }
  }

  static let folder = getenv("SERAI_ORACLES").map { String(cString: $0) }

  /// The reference library reads the same expressions over the same record.
  @Test(.enabled(if: folder != nil, "SERAI_ORACLES names no folder with the oracles"))
  func generatedFiltersAgreeWithTheReferenceLibrary() throws {
    var random = SeededGenerator(seed: 21)
    func pick(_ choices: [String]) -> String { choices.randomElement(using: &random) ?? "" }
    func match() -> String {
      let selector = pick([
        "ID", "Count", "Ratio", "IsOn", "Tags", "Sizes", "Meta", "Meta.env", "Meta.no", "Part.Name", "Part.Size",
        "Parts.Name", "Parts.Size", "Wrong", "Part.Wrong",
      ])
      let value = pick([
        "a1", "\"a1\"", "3", "7", "true", "false", "prod", "red", "`left`", "\"env\"", "0.5", "x", "30", "-1", "0x3",
        "\"\"",
      ])
      switch Int.random(in: 0..<9, using: &random) {
      case 0, 1: return "\(selector) == \(value)"
      case 2: return "\(selector) != \(value)"
      case 3: return "\(selector) is empty"
      case 4: return "\(selector) is not empty"
      case 5: return "\(selector) \(pick(["", "not "]))contains \(value)"
      case 6: return "\(value) \(pick(["", "not "]))in \(selector)"
      // A key that is not there matches in the old reference whatever the pattern; newer ones say no.
      case 7 where selector != "Meta.no":
        return "\(selector) \(pick(["", "not "]))matches \(pick(["\"^a\"", "`d$`", "\"\"", "e"]))"
      default: return "\(selector)==\(value)"
      }
    }
    func expression(_ depth: Int) -> String {
      if depth == 0 { return match() }
      switch Int.random(in: 0..<6, using: &random) {
      case 0: return "(\(expression(depth - 1)))"
      case 1: return "not \(expression(depth - 1))"
      case 2, 3: return "\(expression(depth - 1)) and \(expression(depth - 1))"
      case 4: return "\(expression(depth - 1)) or \(expression(depth - 1))"
      default: return match()
      }
    }
    let texts = (0..<8000).map { _ in expression(Int.random(in: 0...3, using: &random)) }
    let data = try JSON.decode(JSONValue.self, from: JSON.encode(Sample()))
    let answers = try ask(texts.map { ["op": "bexpr", "c": .string($0), "data": data] })
    #expect(answers.count == texts.count)
    var differences: [String] = []
    var compared = 0
    for (text, answer) in zip(texts, answers) {
      let expected = answer["ok"]?.boolValue == true ? answer["out"]?.boolValue : nil
      var found: Bool?
      var failure = ""
      do { found = try FilterExpression(text).selects(Sample()) } catch { failure = "\(error)" }
      // The reference checks every field before it evaluates any: what is behind a decided "and" is an error there, too.
      if expected == nil, text.contains(" and ") || text.contains(" or ") { continue }
      // That of this age has no emptiness of texts.
      if expected == nil, found != nil, text.contains("empty") { continue }
      compared += 1
      if expected != found {
        differences.append("\(text): \(String(describing: expected)), found \(String(describing: found)) \(failure)")
      }
    }
    #expect(compared > 4000)
    #expect(differences.isEmpty, "\(differences.count) of \(compared), such as \(differences.prefix(12))")
  }

  private func ask(_ questions: [JSONValue]) throws -> [JSONValue] {
    let folder = try #require(Self.folder)
    var template = Array("/tmp/serai-filter-XXXXXX".utf8CString)
    let descriptor = mkstemp(&template)
    let file = try #require(fdopen(descriptor, "w"))
    let path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    defer { unlink(path) }
    for question in questions { fputs(JSON.text(question) + "\n", file) }
    fclose(file)
    let pipe = try #require(popen("'\(folder)/bin/miscoracle' < '\(path)'", "r"))
    var bytes: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 1 << 16)
    while true {
      let count = fread(&buffer, 1, buffer.count, pipe)
      if count == 0 { break }
      bytes += buffer[..<count]
    }
    pclose(pipe)
    return try bytes.split(separator: 0x0A).map { try JSON.decode(JSONValue.self, from: Array($0)) }
  }
}

/// Random numbers whose sequence depends on the seed alone (SplitMix64).
private struct SeededGenerator: RandomNumberGenerator {
  private var state: UInt64
  init(seed: UInt64) { state = seed }
  mutating func next() -> UInt64 {
    state &+= 0x9E37_79B9_7F4A_7C15
    var mixed = state
    mixed = (mixed ^ mixed >> 30) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
    return mixed ^ mixed >> 31
  }
}
