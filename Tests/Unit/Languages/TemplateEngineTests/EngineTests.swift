import TemplateEngine
import TestKit
import TestOracles
import Testing

@testable import TemplateOracleProtocol

/// The engine without an oracle: what its documentation promises, and that hostile input ends in an error.
@Suite struct EngineTests {
  static func render(
    _ source: ByteString, _ data: TemplateValue = .nil, limits: TemplateLimits = TemplateLimits(),
    functions: [ByteString: TemplateFunction] = [:]
  ) throws -> ByteString {
    var template = Template("t")
    template.functions = functions
    try template.parse(source)
    return try template.render(data, limits: limits)
  }

  @Test func indexReadsAFieldOfARecord() throws {
    let service = TemplateValue.object(TemplateRecord("Service", [("Port", 80)]))
    #expect(try Self.render(#"{{index . "Port"}}"#, service) == "80")
    #expect(throws: TemplateError.self) { try Self.render(#"{{index . "Other"}}"#, service) }
  }

  @Test func jobsListedAsUsersDo() throws {
    let jobs = try TemplateValue(
      json: #"[{"ID":"web","Priority":50,"Meta":null},{"ID":"db","Priority":9007199254740993}]"#.utf8)
    #expect(try Self.render("{{range .}}{{.ID}}={{.Priority}}\n{{end}}", jobs) == "web=50\ndb=9007199254740993\n")
    #expect(
      try Self.render(#"{{(index . 1).ID}} {{len .}} {{printf "%05d" (index . 0).Priority}}"#, jobs) == "db 2 00050")
  }

  @Test(arguments: [
    ("{{range $i := 3}}{{$i}}{{end}}", "012"), ("{{range 0}}x{{else}}none{{end}}", "none"),
    ("{{with print nil | len | eq 5}}five{{end}}", "five"),
    ("{{with .x}}a{{else with 7}}{{.}}{{else}}c{{end}}", "7"),
    ("{{$x := 1}}{{if 1}}{{$x := print $x 2}}{{$x}}{{end}}|{{$x}}", "1 2|1"),
    ("{{$x := 1}}{{if 0}}{{$x := 2}}{{else}}{{$x}}{{end}}", "1"), ("{{if 0}}{{$y = 1}}{{end}}ok", "ok"),
    ("{{1e3}} {{0x1p-2}} {{1+2i}} {{'é'}} {{0_17}} {{-.5}} {{`a}}`}}", "1000 0.25 (1+2i) 233 15 -0.5 a}}"),
    ("{{or 0 `` .m.a (index .m 1)}} {{and 0 (index .m 1)}} {{.x.y.z}}", "1 0 <no value>"),
    (
      "{{printf `%[2]*[1]d|%#x|%+.2e|%#g|% x|%U` 7 4 255 1234.5 1.0 `ab` 233}}",
      "   7|0x4|%!e(int=+255)|1234.50| 0x1p+00|%!U(string=ab)"
    ),
    ("{{$x := 1}}{{range $x = 3}}{{end}}{{$x}}", "2"),
    ("a {{- 1 -}} b", "a1b"), ("{{/* c */ -}}  x", "x"), ("{{block \"b\" 5}}<{{.}}>{{end}}", "<5>"),
    ("{{range $k, $v := .m}}{{if eq $k \"c\"}}{{break}}{{end}}{{$k}}{{$v}}{{end}}", "a1b2"),
    (
      "{{printf \"%v %q %#v %T %6.2f|%-4d|%x\" .m `q` .m.a 1i 3.14159 7 `hi`}}",
      #"map[a:1 b:2 c:3] "q" 1 complex128   3.14|7   |6869"#
    ),
    ("{{printf \"%d\" \"hi\"}}{{printf \"%s\"}}{{printf \"x\" 1}}", "%!d(string=hi)%!s(MISSING)x%!(EXTRA int=1)"),
    ("{{slice \"héllo\" 0 2 | printf \"%q\"}}", #""h\xc3""#),
  ])
  func language(_ source: String, _ expected: String) throws {
    #expect(try Self.render(ByteString(source), ["m": ["a": 1, "b": 2, "c": 3]]).description == expected)
  }

  @Test(arguments: [
    ("{{.X", #"line 1, column 5: expected "}}", found the end of the template"#),
    ("{{end}}", #"line 1, column 1: "end" has no matching if, with or range"#),
    ("\né{{nope}}", #"line 2, column 4: unknown function "nope""#),
    ("a\n{{if .a}}\n\n", #"line 2, column 1: "if" has no matching "end""#),
    ("{{range .l}}{{else}}{{else}}", #"line 1, column 21: expected the "end" of "range", found "else""#),
    ("{{if 1}}{{$x := 1}}{{end}}{{$x}}", "line 1, column 29: unknown variable $x; declare it with := first"),
    ("{{1__0}}", "line 1, column 3: 1__0 is not a valid number, or is out of range"),
    ("{{.a.b}}", #"line 1, column 3: in <.a.b>: a value of type int has no field or method "b""#),
    ("x\n {{index .l 9}}", "line 2, column 4: in <index .l 9>: the index 9 is out of range for a length of 1"),
    ("{{printf .a}}", "line 1, column 10: in <.a>: expected an argument of type string, but got a value of type int"),
    ("{{1 | not 2}}", "line 1, column 7: in <not 2>: expected 1 argument, but got 2"),
  ])
  func messages(_ source: String, _ expected: String) {
    do {
      let out = try Self.render(ByteString(source), ["a": 1, "l": [1]])
      Issue.record("rendered \(out)")
    } catch {
      #expect("\(error)" == #"template "t", "# + expected)
    }
  }

  @Test(arguments: [
    ("{{range 1000000000}}{{end}}", TemplateLimit.steps),
    ("{{define \"r\"}}{{template \"r\"}}{{end}}{{template \"r\"}}", .depth),
    ("{{range 100}}{{printf \"%099999d\" 1}}{{end}}", .output), ("{{printf \"%999999s%999999s\" 1 2}}", .output),
    ("{{sprig_repeat 1000000000 \"xxxxxxxxxx\"}}", .output), ("{{range loop 100000000000}}{{end}}", .steps),
    ("{{sprig_until 1000000000}}", .steps), ("{{indent 1000000 `a\na\na`}}", .output),
    // Each line doubles what the line before printed.
    ("{{$a := sprig_list 1}}{{range 60}}{{$a = sprig_list $a $a}}{{end}}{{$a}}", .output),
    ("{{$a := sprig_list 1}}{{range 2000}}{{$a = sprig_list $a}}{{end}}{{$a}}", .depth),
    (
      "{{$a := sprig_list 1}}{{range 60}}{{$a = sprig_list $a $a}}{{end}}{{sprig_deepEqual $a (sprig_deepCopy $a)}}",
      .steps
    ),
    ("{{$s := `x`}}{{range 60}}{{$s = print $s $s}}{{end}}", .output),
    (String(repeating: "(", count: 300) + "1" + String(repeating: ")", count: 300), .depth),
  ])
  func limits(_ source: String, _ expected: TemplateLimit) {
    let limits = TemplateLimits(steps: 100_000, outputBytes: 1_000_000, depth: 300)
    let source = source.hasPrefix("(") ? "{{" + source + "}}" : source
    do {
      let out = try Self.render(ByteString(source), limits: limits, functions: ConsulTemplateTests.functions)
      Issue.record("rendered \(out.count) bytes")
    } catch {
      guard case .limit(let limit, _)? = error as? TemplateError else {
        Issue.record("\(error)")
        return
      }
      #expect(limit == expected)
    }
  }

  @Test(arguments: ["(", "if 1}}{{", "block `b` 1}}{{"])
  func nestingIsBoundedWhileParsing(_ opener: String) {
    let error = #expect(throws: TemplateError.self) {
      try Self.render(ByteString("{{" + String(repeating: opener, count: 100_000)))
    }
    #expect(error?.description.contains("maximum nesting depth") == true)
  }

  @Test func longChainsDoNotCountAsNesting() throws {
    let choices = "{{if 0}}" + String(repeating: "{{else if 0}}", count: 2_000) + "{{else}}last{{end}}"
    #expect(try Self.render(ByteString(choices)) == "last")
    #expect(try Self.render(ByteString("{{1" + String(repeating: " | print", count: 2_000) + "}}")) == "1")
  }

  /// Deeper than any stack: freeing must not recurse.
  @Test func deeplyNestedValuesAreFreed() throws {
    let source: ByteString = "{{$a := sprig_list 1}}{{range 300000}}{{$a = sprig_list $a}}{{end}}done"
    #expect(try Self.render(source, functions: FunctionSets.sprig) == "done")
    var map = TemplateMap()
    for _ in 0..<300_000 { map = TemplateMap(["k": .list([.map(map)])]) }
    #expect(map.count == 1)
  }

  @Test func functionsAndObjects() throws {
    let data: TemplateValue = [
      "ok": [1, "two"],
      "f": .function(
        TemplateFunction([.int], variadic: .string, result: .string) { call in
          .text("\(call.arguments.count)")
        }),
      "o": .object(TemplateRecord("api.Job", [("Name", "n"), ("Count", 2)])),
    ]
    #expect(try Self.render("{{.ok}}{{index .ok 1}}{{call .f 1 `a` `b`}}", data) == "[1 two]two3")
    #expect(try Self.render("{{.o.Name}} {{.o}} {{printf `%+v` .o}}", data) == "n {n 2} {Name:n Count:2}")
    #expect(throws: TemplateError.self) { try Self.render("{{call .f `a`}}", data) }
  }

  @Test func aMapsMethodsComeBeforeItsEntries() throws {
    let methods: [ByteString: TemplateFunction] = [
      "Keys": TemplateFunction { _ in .strings(["a", "b"]) },
      "Count": TemplateFunction([], variadic: .int, result: .int) { call in .int(call.arguments.count) },
    ]
    let data = TemplateValue.map(TemplateMap(["Keys": "entry", "a": "A"], of: .string, methods: methods))
    #expect(
      try Self.render("{{.Keys}} {{index . `Keys`}} {{.a}} {{.Count 7 8}}{{range .}}|{{.}}{{end}}", data)
        == "[a b] entry A 2|entry|A")
    #expect(throws: TemplateError.self) { try Self.render("{{.Keys 1}}", data) }
    #expect(throws: TemplateError.self) { try Self.render("{{.a 1}}", data) }
  }

  @Test(arguments: ["", "{", "[1,]", "{\"a\"}", "01", "1e", "\"\\u12\"", "nul", "[1] 2", "\"\u{1}\"", "+1", "."])
  func brokenJSON(_ text: String) {
    #expect(throws: (any Error).self) { try TemplateValue(json: text.utf8) }
  }

  @Test func jsonRoundTrip() throws {
    let text = #"{"a":[1,-2.5,1e+300,true,null,"é😀\"\\\n"],"b":{"c":{}}}"#
    #expect(
      try TemplateValue(json: text.utf8).json().description
        == #"{"a":[1,-2.5,1e+300,true,null,"é😀\"\\\n"],"b":{"c":{}}}"#)
    #expect(try TemplateValue(json: "\"\\ud83d\\ude00\\ud800\"".utf8).json().description == "\"😀\u{FFFD}\"")
  }

  /// Random bytes, and templates with random damage, through the entry point that a fuzzer uses.
  @Test(arguments: [1, 2, 3] as [UInt64])
  func randomBytes(_ seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var templates = TemplateGenerator(seed: seed)
    var calls = SprigGenerator(seed: seed)
    let pieces = [
      "{{", "}}", "{{-", " -}}", "range ", "end", "if ", "with ", "define ", "template ", "\"a\"", "$x", ":=", "=", "|",
      "(",
      ")", ".", ".a", "printf ", "%*[3]d", "/*", "*/", "index ", "1", "-", "0x", "'", "`", "\n", "\u{0}", "é", ",",
      "else",
      "break", "sprig_dict ", "sprig_repeat 9999 ", "toYAML", "parseYAML", "parseJSON ", "loop 9 ", "toTOML ", "split ",
    ]
    for round in 0..<Sample.size(600, of: 3_000) {
      var bytes: [UInt8] = []
      switch round % 3 {
      case 0: bytes = (0..<random.below(60)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
      case 1: bytes = (0..<random.below(30)).flatMap { _ in Array(random.pick(pieces).utf8) }
      default:
        let request = random.chance(50) ? templates.request() : calls.request()
        if case .map(let fields)? = try? TemplateValue(json: request), case .string(let source)? = fields["src"] {
          bytes = source.bytes
        }
        for _ in 0..<random.below(6) where !bytes.isEmpty {
          bytes[random.below(bytes.count)] = UInt8(truncatingIfNeeded: random.next())
        }
      }
      TemplateFuzzing.exercise(bytes)
    }
  }
}
