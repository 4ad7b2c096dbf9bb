import TemplateEngine
import TestKit
import Testing

@testable import Templates
@testable import Workload

@Suite struct EnvironmentFileTests {
  @Test(arguments: [
    ("a b", "a b"), (" y # comment", "y"), ("a#b", "a"), ("#x", ""), ("", ""), (#""a \"b\"\n# c""#, "a \"b\"\n# c"),
    (#"'a \n $b'"#, #"a \n $b"#), (#"a\nb"#, #"a\nb"#), (#"x"y" z"#, "xy z"), (#"a "" "#, "a "), (#"" a " # c"#, " a "),
    (#""a" b 'c'"#, "a b c"), (#""\ud83d\ude00\/\b\f\u00E9""#, "😀/\u{8}\u{C}é"), ("it's", "it's"), ("a=b\r", "a=b"),
    ("\"\u{301}\"", "\u{301}"),
  ])
  func valuesAreRead(_ text: String, _ value: String) throws {
    #expect(try EnvironmentFile.parse("A=\(text)\n") == ["A": value])
  }

  @Test func namesAreRead() throws {
    let text = "# comment\n\nexport A=1\n  B = 2\r\nc.d/e=3\nexport=4\nA=5"
    #expect(try EnvironmentFile.parse(text) == ["A": "5", "B": "2", "c.d/e": "3", "export": "4"])
  }

  @Test(arguments: [
    "hunter2", "=hunter2", "A B=hunter2", "A=\"hunter2", "A='hunter2", #"A="hunter2\q""#, #"A="hunter2\ud83d""#,
    #"A="hunter2\u12""#, #"A="hunter2\u0000""#, #"A="hunter2\"#, #"A="hunter2\ud83d\u0041""#,
  ])
  func mistakesNameTheLineWithoutQuotingIt(_ line: String) {
    let error = #expect(throws: ClientError.self) { try EnvironmentFile.parse("OK=1\n\(line)\n") }
    #expect(error?.message.contains("line 2") == true && error?.message.contains("hunter2") == false)
  }

  @Test func anyStringSurvivesToJSON() throws {
    var template = TemplateEngine.Template("t")
    template.functions = FunctionSets.consulTemplate
    try template.parse("A={{ . | toJSON }}\nB={{ . | toUnescapedJSON }}\n")
    var generator = SeededGenerator(seed: 1)
    func random(_ limit: UInt32) -> UInt32 { .random(in: 0..<limit, using: &generator) }
    let limits: [UInt32] = [0x30, 0x80, 0x80, 0x400, 0x2100, 0x10FFFF]
    for _ in 0..<2000 {
      var text = ""
      for _ in 0..<random(12) { text.unicodeScalars.append(Unicode.Scalar(1 + random(limits[Int(random(6))])) ?? "\\") }
      let variables = try EnvironmentFile.parse(try template.render(.text(text)).description)
      for name in ["A", "B"] { #expect(variables[name].map { Array($0.utf8) } == Array(text.utf8)) }
    }
  }
}
