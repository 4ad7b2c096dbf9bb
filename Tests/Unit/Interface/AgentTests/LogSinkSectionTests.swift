import Codec
import Testing

@testable import Agent

@Suite struct LogSinkSectionTests {
  private func section(_ members: JSONObject) throws -> LogSinkSection {
    try JSON.decode(LogSinkSection.self, from: JSON.encode(merged(["Name": "s"], with: members)))
  }

  @Test(
    arguments: [
      (["Type": "fluentd"], "type must be"), (["Type": "loki"], "address must be"),
      (["Type": "loki", "Address": "http://user:secret@host"], "without credentials"),
      (["Type": "journald", "Address": "tcp://host"], "address must be"),
      (["Type": "journald", "Name": "../x"], "the name"),
      (["Type": "journald", "Facility": "USER"], "facility is for"),
      (["Type": "syslog", "Facility": "LOCAL9"], "facility must"), (["Type": "syslog", "TenantID": "t"], "type loki"),
      (["Type": "syslog", "TLSSkipVerify": true], "TLS options"),
      (["Type": "syslog", "MaxBacklog": "x"], "max_backlog"),
      (["Type": "syslog", "MaxLineSize": "1MB"], "max_line_size"),
      (["Type": "syslog", "Labels": ["job": "x"]], "every line has"),
      (["Type": "syslog", "Labels": ["a-b": "x"]], "must be a letter"),
    ] as [(JSONObject, String)])
  func mistakesAreNamed(members: JSONObject, expected: String) throws {
    let problems = LogSinkSection.problems(of: [try section(members)])
    #expect(problems.count == 1 && problems[0].contains(expected), "\(problems)")
  }

  @Test func secretsAreNotShown() throws {
    let sink = try section([
      "Type": "loki", "Address": "https://host/", "Username": "u", "Password": "secret", "Headers": ["X-Key": "secret"],
    ])
    #expect(LogSinkSection.problems(of: [sink]).isEmpty)
    #expect(!JSON.text(sink.redacted).contains("secret"))
  }
}
