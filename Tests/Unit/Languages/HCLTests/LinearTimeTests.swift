import Glibc
import Testing

@testable import HCL

/// Time grows with the text and no faster: whoever sends a jobspec must not keep a server busy with a few kilobytes. Each text has
/// 20,000 of something. Where the time was quadratic such a text took a minute; now each takes less than a second of a debug build.
@Suite struct LinearTimeTests {
  private static let count = 20_000

  /// What this process has used, however busy the machine is.
  private var cpuTime: Duration { .microseconds(clock()) }

  private static let expressions: [(name: String, text: String)] = {
    func many(_ text: String) -> String { String(repeating: text, count: count) }
    return [
      ("attributes", "x" + many(".a")), ("indexes", "x" + many("[0]")), ("named indexes", "x" + many("[\"a\"]")),
      ("old indexes", "x" + many(".0")), ("attributes after a splat", "x[*]" + many(".a")),
      ("attributes after an old splat", "x.*" + many(".a")), ("attributes of a call", "upper(x)" + many(".a")),
      ("splats", "x" + many("[*]")), ("computed indexes", "x" + many("[y]")), ("sums", "1" + many("+1")),
      ("conditions", many("true?1:") + "2"), ("negations", many("!") + "true"), ("minus signs", many("-") + "1"),
      ("parentheses", many("(") + "1" + many(")")), ("lists", many("[") + many("]")),
      ("objects", many("{a=") + many("}")),
      ("elements", "[" + many("1,") + "]"), ("interpolations", "\"" + many("${x}") + "\""),
      ("nested templates", many("\"${") + "1" + many("}\"")), ("directives", "\"" + many("%{if true}a%{endif}") + "\""),
      ("open directives", "\"" + many("%{if true}")), ("calls", many("upper(") + "x" + many(")")),
      ("arguments", "max(" + many("1,") + "1)"), ("heredoc lines", "<<-E\n" + many("  ${x}\n") + "E\n"),
      ("trimmed heredoc lines", "<<-E\n" + many("  ${~ x ~}\n") + "E\n"),
      ("fors", many("[for a in x : ") + "a" + many("]")),
      ("comments", many("/* */") + "1"), ("escapes", "\"" + many("\\u00e9") + "\""), ("open quotes", many("\"${")),
      ("digits", many("1")), ("letters", many("a")), ("combining characters", "\"" + many("e\u{301}") + "\""),
      ("open heredocs", many("<<E\n")),
    ]
  }()

  @Test(arguments: expressions.map(\.name)) func expression(_ name: String) throws {
    let text = try #require(Self.expressions.first { $0.name == name }).text
    let source = SourceFile(name: "long", text: text)
    let began = cpuTime
    let parsed = HCLParser.parseExpression(source)
    let context = EvaluationContext(
      variables: ["x": .string("text"), "y": .number(0)], functions: StandardFunctions.table(host: FunctionHost()))
    let evaluated = parsed.result?.evaluated(in: context).diagnostics ?? []
    _ = parsed.result?.variables
    _ = DiagnosticRenderer([source]).render(parsed.diagnostics + evaluated)
    #expect(cpuTime - began < .seconds(20))
  }

  @Test(arguments: [
    "a%d = %d\n", "b \"%d\" {\n}\n", "a = 1\n", "a = = 1\n", "# %d\n", "dynamic \"b\" {\n}\n", "b {\n", "}\n",
  ])
  func body(_ line: String) {
    let text = (0..<Self.count).map { number in
      line.split(separator: "%d", omittingEmptySubsequences: false).joined(separator: "\(number)")
    }.joined()
    let source = SourceFile(name: "long", text: text)
    let began = cpuTime
    let parsed = HCLParser.parse(source)
    _ = parsed.result.expandingDynamicBlocks(in: EvaluationContext())
    _ = DiagnosticRenderer([source]).render(parsed.diagnostics)
    _ = Formatter.format(source)
    #expect(cpuTime - began < .seconds(20))
  }

  /// A few lines can't take all time and memory.
  @Test(.timeLimit(.minutes(5))) func costIsBounded() {
    #expect(throws: Diagnostics.self) {
      try evaluate("[for a in range(1000) : [for b in range(1000) : [for c in range(1000) : 1]]]")
    }
    var doubling = "x0"
    for i in stride(from: 40, to: 0, by: -1) { doubling = "[for x\(i - 1) in [[x\(i), x\(i)]] : \(doubling)]" }
    #expect(throws: Diagnostics.self) { try evaluate(doubling, ["x40": .number(1)]) }
    #expect(throws: Diagnostics.self) {
      try evaluate("format(\"%1000000d\", 1)") == evaluate("format(\"%99999999d\", 1)")
    }
    #expect(throws: Diagnostics.self) { try evaluate("1e99999999") }
  }
}
