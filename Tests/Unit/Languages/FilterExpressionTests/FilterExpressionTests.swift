import Codec
import FilterExpression
import Testing

/// A record with a field of every kind.
struct Sample: Record {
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

private struct IndirectSamples: Record {
  @Indirect var boxed: Sample? = Sample()
  @Indirect var missing: Sample? = nil

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Boxed", &_boxed)
    v.field(2, "Missing", &_missing)
  }
}

@Suite struct FilterExpressionTests {
  @Test func anIndirectRecordIsReadLikeItsJSON() throws {
    func selects(_ text: String) throws -> Bool { try FilterExpression(text).selects(IndirectSamples()) }

    for rest in [".Count == 3", ".Part.Size == 7", ".Meta.env == prod", " is not nil", ".Part is not empty"] {
      #expect(try selects("Boxed" + rest), "\(rest)")
      #expect(try !selects("Missing" + rest), "\(rest)")
    }
    #expect(try !selects("Boxed.Count == 4 or Boxed.Nothing == 3 or Boxed.Part.Nothing == 3"))
    #expect(try selects("any Boxed.Part as key { key == Size }"))
  }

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
}
