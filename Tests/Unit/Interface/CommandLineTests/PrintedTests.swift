import Testing

@testable import CommandLine

@Suite struct PrintedTests {
  private let name = "a\nforged\r\u{1b}[31m\u{2028}"
  private let shown = #"a\nforged\u000d\u001b[31m\u2028"#

  @Test func literalsAreKeptAndValuesAreEscaped() {
    let text: Printed = "\nTask \(name):\n" + Printed(list: [name, "b"])
    #expect(text.text == "\nTask \(shown):\n\(shown)\nb")
    #expect(Printed(lines: "a\n\tb\u{7}").text == "a\n\tb\\u0007")
    #expect(Printed(message: "errors:\n* task \"a\nb\"\n* c").text == "errors:\n* task \"a\\nb\"\n* c")
  }

  @Test(arguments: [
    ["alloc", "status", "ef92"], ["job", "why", "hello"], ["job", "history", "-p", "hello"],
    ["job", "status", "hello"],
    ["eval", "status", "-monitor", "0302"],
  ]) func noNameBeginsALine(_ arguments: [String]) async throws {
    let json = #""a\nforged\u001b[31m""#
    let evaluation = Canned.evaluation("complete", failed: #"{"example": {"ConstraintFiltered": {"server": 1}}}"#)
    let answers: [String: String] = [
      "allocations": "[\(Canned.allocationStub)]", "allocation/\(Canned.allocation)": Canned.wholeAllocation,
      "jobs": Canned.jobs, "job/hello": Canned.job, "job/hello/summary": Canned.summary,
      "job/hello/allocations": "[\(Canned.allocationStub)]", "job/hello/evaluations": "[\(evaluation)]",
      "job/hello/deployment": Canned.deployment("running"), "evaluations": "[\(evaluation)]",
      "evaluation/\(Canned.evaluation)": evaluation,
      "evaluation/\(Canned.evaluation)/allocations": "[\(Canned.allocationStub)]",
      "job/hello/why": #"{"Groups": [{"Name": "example"}], "Waiting": ["server"]}"#,
      "job/hello/versions":
        #"{"Versions": [\#(Canned.job)], "Diffs": [{"Type": "Edited", "TaskGroups": [{"Name": "example"}]}]}"#,
    ]
    let hostile = answers.map { path, text in
      (
        "GET /v1/" + path,
        [FakeAgent.Answer(text.replacing(#""example""#, with: json).replacing(#""server""#, with: json))]
      )
    }
    let outcome = try await FakeAgent.run(arguments + ["-force-color"], Dictionary(uniqueKeysWithValues: hostile))
      .outcome
    #expect(outcome.output.contains(#"a\nforged"#), "\(outcome)")
    #expect(!outcome.output.contains("\nforged") && !outcome.output.contains("forged\u{1b}[31m"), "\(outcome)")
  }
}
