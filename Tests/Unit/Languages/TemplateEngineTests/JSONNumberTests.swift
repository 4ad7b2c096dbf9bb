import Codec
import TemplateEngine
import Testing

/// The numbers of Vault's secrets.
@Suite struct JSONNumberTests {
  private static let numbers =
    #"{"n":5432,"f":1.5,"e":1000,"big":12345678901234567000,"neg":-17,"z":0,"nine":9,"one":1,"l":[0,1,1,2.5]}"#

  private func render(_ expression: String, over json: String = numbers, keepsSpelling: Bool = false) throws -> String {
    let spelling = keepsSpelling ? try JSON.spelling(of: Array(json.utf8), limits: .request) : nil
    let data = TemplateValue(try JSON.decode(JSONValue.self, from: json), spelling: spelling)
    return try ConsulTemplateTests.render(ByteString("{{ \(expression) }}"), data: data).description
  }

  private func check(_ table: String) throws {
    for row in table.split(separator: "\n").map({ $0.split(separator: " => ") }) {
      #expect(try render(String(row[0])) == String(row[1]).replacing("⏎", with: "\n"), "\(row[0])")
    }
  }

  /// What Nomad 1.11.3 renders from Vault 2.0.1.
  private static let onNomad = #"""
    printf "%s|%v|%q|%5s|%x|%T|%#v|%.2s" .n .n .n .n .n .n .n .n => 5432|5432|"5432"| 5432|35343332|json.Number|"5432"|54
    printf "%s %s %s %s %s" .f .e .big .neg .z => 1.5 1000 12345678901234567000 -17 0
    print .n .n 1 .n => 5432543215432
    printf "%v %s" .l .l => [0 1 1 2.5] [0 1 1 2.5]
    len .n => 4
    index .n 0 => 53
    slice .n 1 3 | printf "%T %[1]s" => json.Number 43
    not .z => false
    and .z "x" => x
    eq .n "5432" => true
    ne .n "5432" => false
    eq .n .n => true
    lt .n .nine => true
    gt .n "6" => false
    .n.String => 5432
    .n.Int64 | printf "%T %[1]v" => int64 5432
    .f.Float64 | printf "%T %[1]v" => float64 1.5
    toJSONPretty .l => [⏎  0,⏎  1,⏎  1,⏎  2.5⏎]
    sprig_int .n => 5432
    sprig_int .f => 0
    sprig_int .e => 1000
    sprig_int64 .n => 5432
    sprig_float64 .f => 1.5
    sprig_add .n 1 => 5433
    sprig_add .f 1 => 1
    sprig_addf .f 1 => 2.5
    sprig_max .n 1 => 5432
    sprig_round .f 0 => 2
    sprig_ceil .f => 2
    sprig_toString .f => 1.5
    sprig_quote .n => "5432"
    sprig_squote .n => '5432'
    sprig_cat .n .f => 5432 1.5
    sprig_join "," .l => 0,1,1,2.5
    sprig_toStrings .l => [0 1 1 2.5]
    sprig_sortAlpha .l => [0 1 1 2.5]
    sprig_default 7 .z => 0
    sprig_empty .z => false
    sprig_coalesce .z 1 => 0
    sprig_compact .l => [0 1 1 2.5]
    sprig_uniq .l => [0 1 2.5]
    sprig_has 1 .l => false
    sprig_has "1" .l => false
    sprig_has .one .l => true
    sprig_without .l .one => [0 2.5]
    sprig_typeOf .n => json.Number
    sprig_kindOf .n => string
    sprig_deepEqual .n "5432" => false
    sprig_deepEqual .l (sprig_deepCopy .l) => true
    sprig_toDecimal .neg => -15
    sprig_duration .n => 0s
    sprig_dict .n 1 => map[5432:1]
    sprig_slice .l .one => [1 1 2.5]
    sprig_merge (sprig_dict "a" .z) (sprig_dict "a" 5) => map[a:0]
    in .l "1" => false
    in .l 1 => false
    in .l .one => true
    contains .one .l => true
    containsAll .l .l => true
    in .n "54" => false
    in "a5432" .n => false
    in (split "," "1,2") .one => false
    spew_sdump .n => (json.Number) (len=4) 5432⏎
    spew_sprintf "%v %#v" .n .n => 5432 (json.Number)5432
    urlquery .n .n => 54325432
    """#

  @Test func theyGiveWhatTheyGiveOnNomad() throws { try check(Self.onNomad) }

  @Test func theirValueIsUsedWhereNomadFails() throws {
    try check(
      #"""
      printf "%d|%05d|%.2f" .n .n .f => 5432|05432|1.50
      eq .n 5432 => true
      gt .n 600 => true
      lt 1.25 .f => true
      add .n 1 => 5433
      multiply .f 2 => 3
      loop .one => [0]
      index .l .one => 1
      sprig_repeat .nine "x" => xxxxxxxxx
      range .one }}x{{ end => x
      """#)
  }

  @Test(arguments: [".n | toUpper", ".n | parseInt", ".f.Int64", "eq .n true", ".n.Other"])
  func theyAreNoStrings(_ expression: String) { #expect(throws: TemplateError.self) { try render(expression) } }

  /// Version 1 of the key-value engine keeps numbers as they were written.
  @Test func theirSpellingIsKept() throws {
    let json = #"{"big":12345678901234567890,"e":1e3,"f":1.50,"s":"1 \" 2","t":0.0000001,"w":2.0}"#
    #expect(try render("toJSON .", over: json, keepsSpelling: true) == json)
    #expect(
      try render("toYAML .", over: json, keepsSpelling: true)
        == "big: 1.2345678901234567e+19\ne: 1000\nf: 1.5\ns: 1 \" 2\nt: 1e-07\nw: 2")
    #expect(
      try render("toTOML .", over: json, keepsSpelling: true)
        == "big = 12345678901234567000.0\ne = 1000.0\nf = 1.5\ns = \"1 \\\" 2\"\nt = 0.0000001\nw = 2.0")
  }
}
