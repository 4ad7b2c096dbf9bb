import Codec
import FilterExpression
import TestKit
import TestOracles
import Testing

@testable import FilterExpressionTests

@Suite(.enabled(if: Oracle.folder != nil, "\(Oracle.reason)"))
struct FilterOracleTests {
  /// The reference library reads the same expressions over the same record.
  @Test func generatedFiltersAgreeWithTheReferenceLibrary() throws {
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
    let answers = try Oracle.ask("miscoracle", texts.map { ["op": "bexpr", "c": .string($0), "data": data] })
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
}
