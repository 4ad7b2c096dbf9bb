import Model
import Testing

@testable import CommandLine

@Suite struct SweepFileTests {
  private func read(_ bytes: [UInt8], common: [String: String] = [:]) throws -> SweepFile {
    var parameters = ParameterizedJobConfig()
    parameters.metaRequired = ["rate"]
    parameters.metaOptional = ["name", "seed"]
    return try SweepFile(bytes, name: "p.csv", for: parameters, common: common)
  }

  private static var savedFiles: [[UInt8]] {
    let texts: [String] = [
      "rate,name\n0.1,Zoë\n007,\n", "\u{FEFF}rate,name\r\n0.1,Zoë\r\n007,", "rate;name\r0.1;Zoë\r007;\r",
      "sep=;\n\"rate\";\"name\"\n\"0.1\";\"Zoë\"\n\"007\";\"\"\n", "NAME | Rate\nZoë | 0.1\n | 007\n",
      "Sweep of May,,,\n,,,\n,rate,name,\n,0.1,Zoë,\n,,,\n\n,007,,\n,,,\n",
    ]
    return texts.map { Array($0.utf8) }
  }

  @Test func anotherEncodingIsNamedAndNotGuessed() {
    let text = "rate,name\r\n0.1,Zoë\r\n"
    let files: [(bytes: [UInt8], cause: String)] = [
      (text.unicodeScalars.map { UInt8($0.value) }, "line 2 is not valid UTF-8"),
      (("\u{FEFF}" + text).utf16.map(\.littleEndian).withUnsafeBytes { Array($0) }, "UTF-16"),
      (text.utf16.map(\.bigEndian).withUnsafeBytes { Array($0) }, "UTF-16"),
    ]
    for (bytes, cause) in files {
      let error = #expect(throws: CommandFailure.self) { try read(bytes) }
      let message: String = error.map { "\($0)" } ?? ""
      #expect(message.contains(cause) && message.contains("CSV UTF-8"), "\(message)")
    }
  }

  @Test(arguments: savedFiles)
  func everyWayOfSavingGivesTheSameRows(file: [UInt8]) throws {
    #expect(try read(file).rows.map(\.meta) == [["rate": "0.1", "name": "Zoë"], ["rate": "007"]])
  }

  @Test func quotedValuesKeepSeparatorsAndLines() throws {
    let file = try read(Array("name,rate\n\"a,\"\"b\"\"\nc\",1\nd,\"0,5\"\n".utf8), common: ["seed": "1"])
    #expect(file.rows.map(\.line) == [2, 4])
    #expect(file.rows[0].meta == ["name": "a,\"b\"\nc", "rate": "1", "seed": "1"])
    #expect(file.warnings.count == 1 && file.warnings[0].contains("line 4: \"0,5\""))
  }

  @Test(arguments: [
    ("", "no header"), ("0.1,a\n", "no header"), ("rate\n", "no rows"), ("PK\u{3}\u{4}\0", "save it as CSV"),
    ("rate,size\n1,2\n", "line 1: the job has no meta key \"size\""), ("rate,Rate\n1,2\n", "two columns"),
    ("name\na\n", "requires \"rate\""), ("rate,name\n1,a\n,b\n", "line 3: \"rate\" is empty"),
    ("rate,name\n0,5,a\n", "line 2: \"a\" is in a column without a title"),
    ("rate,name\n1\n", "line 2: it has 1 value"),
    ("rate,name\n1,a\n2,\"b\n", "line 3: a quoted field is not closed"), ("rate\n1\nrate\n2\n", "line 3: it repeats"),
  ])
  func aBadFileIsRefusedWithItsLine(text: String, problem: String) {
    let error = #expect(throws: CommandFailure.self) { try read(Array(text.utf8)) }
    #expect(error.map { "\($0)" }?.contains(problem) == true, "\(String(describing: error))")
  }

  @Test func readingStopsAtTheLimits() throws {
    let widest = "rate,name\n1" + String(repeating: ",", count: SweepFile.mostColumns - 1)
    #expect(try read(Array(widest.utf8)).rows.count == 1)
    aBadFileIsRefusedWithItsLine(text: widest + ",", problem: "line 2: it has more than 16384 columns")

    // The unclosed quote would be reported if the rest were read.
    let rows = String(repeating: "1\n", count: SweepFile.mostRows + 1)
    aBadFileIsRefusedWithItsLine(text: "rate\n\(rows)\"", problem: "more than 100000 rows")
  }

  @Test func aRowIsKnownByItsValuesAndNotByItsLine() throws {
    func keys(_ text: String, common: [UInt8] = []) throws -> [String] {
      SweepRow.identify(try read(Array(text.utf8)).rows, common: common).map(\.key)
    }
    let first = try keys("rate,name\n1,a\n2,b\n1,a\n")
    #expect(Set(first).count == 3)
    #expect(Set(try keys("name;seed;rate\nb;;2\nc;;3\na;;1\na;;1\n")).isStrictSuperset(of: first))
    #expect(Set(try keys("rate,name\n1,a\n2,b\n", common: [1])).isDisjoint(with: first))
  }
}
