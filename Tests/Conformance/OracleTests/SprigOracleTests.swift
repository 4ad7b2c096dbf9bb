import TemplateEngine
import TemplateOracleProtocol
import TestKit
import TestOracles
import Testing

@Suite(.enabled(if: Oracle.folder != nil, "\(Oracle.reason)"))
struct SprigOracleTests {
  private static func requests(_ sources: [String]) throws -> [[UInt8]] {
    try sources.map { try TemplateValue.map(["op": "exec", "sprig": true, "src": .text($0)]).json().bytes }
  }

  @Test func everyFunctionOfSprigExists() throws {
    let names = try #require(try TemplateOracle.answers(to: [Array(#"{"op":"funcs"}"#.utf8)]).first).out.description
    let missing = names.split(separator: " ").filter { FunctionSets.sprig[ByteString($0)] == nil }
    // Nomad does not offer it either.
    #expect(missing == ["sprig_getHostByName"])
  }

  @Test func versionsAndURLsAgreeWithSprig() throws {
    let versions = "0.0.0 0.0.3 0.0.4 0.2.1 0.3.0 1.0.0 v1.2 1.2.3-b 1.2.3 1.3.0+m 1.3.5 2.0.0 1.x".split(
      separator: " ")
    let bounds = ["0", "0.0", "0.0.3", "0.2", "1", "1.x", "1.2", "1.2.*", "1.2.3", "v1.2.3-a", "1.2.3.4"]
    var constraints = ["*", "", "1.2 - 1.3", ">=1.2 <1.3.1", ">0.2, !=1.0.0 || 0.0.3"]
    for symbol in ["", "=", "!=", ">", "< ", ">=", "<=", "~", "~>", "^"] { constraints += bounds.map { symbol + $0 } }
    var sources = constraints.flatMap { constraint in versions.map { "{{sprig_semverCompare `\(constraint)` `\($0)`}}" }
    }
    for url in [
      "http://u:p%40x@h:80/a%20b/c?q=1&r#f%20g", "mailto:a@b?x", "/p", "//h/p", "h:80", "HTTP://[::1]:80", "", "a/b:c",
      "http:///x", "http://a b@h", "http://h:x/", ":a", "1a:b", "/%zz", "s://a@b@c/é!*'()#!*'()", "s://a b", "?",
      "///p",
    ] {
      sources += ["{{sprig_urlParse `\(url)`}}", "{{sprig_urlParse `\(url)` | sprig_urlJoin}}"]
    }
    try TemplateOracle.compare(try Self.requests(sources))
  }

  @Test func wordsAgreeWithSprig() throws {
    var random = SeededGenerator(seed: 41)
    let sources = (0..<1_500).map { _ in
      let text = (0..<random.below(24)).map { _ in random.pick(Array("aabcAB12_- .$")) }
      let width = random.below(14)
      let call = random.pick([
        "snakecase", "kebabcase", "swapcase", "untitle", "title", "wrap \(width)", "wrapWith \(width) `|`",
        "abbrevboth \(random.below(14)) \(width)",
      ])
      return "{{sprig_\(call) `\(String(text))`}}"
    }
    try TemplateOracle.compare(try Self.requests(sources))
  }
}
