import Codec
import HTTP
import Linux
import Testing

/// Names with control characters, and files in other encodings, from the command line to the agent and back.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct OutsideTextTests {
  @Test func controlCharactersInNamesStayText() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server, settings: "telemetry { prometheus_metrics = true }")
      try await agent.start()
      let path = try scratch.write(
        "job.hcl",
        #"""
        job "b\r\nc" {
          group "g\u001b]0;title\u0007\u009b" {
            task "t\u001b[2J\u001b[31m" {
              driver = "exec"
              config { command = "/bin/true" }
            }
          }
        }
        """#)
      let outcomes = [
        try await agent.serai("job", "plan", path), try await agent.serai("job", "run", "-detach", path),
        try await agent.serai("job", "history", "-p", "b"), try await agent.serai("job", "status", "b"),
        try await agent.serai("job", "why", "b"), try await agent.serai("job", "inspect", "b"),
      ]
      #expect(outcomes[0].output.contains("title"))
      for outcome in outcomes {
        let scalars = (outcome.output + outcome.errors).unicodeScalars
        #expect(!scalars.contains { $0.properties.generalCategory == .control && $0 != "\n" }, "\(outcome)")
      }
      let metrics = try await agent.request(.get, "/v1/metrics?format=prometheus")
      #expect(metrics.text.contains(#""b\\x0d\nc""#), "\(metrics)")
      #expect(!metrics.bytes.contains { $0 < 0x20 && $0 != 0x0A })
    }
  }

  @Test func otherEncodingsAreReadOrNamed() async throws {
    try await Scratch.with { scratch in
      let job = try scratch.write("job.hcl", "variable \"v\" {}\njob \"x\" {\nmeta { v = var.v }\n}\n")
      let mark: [UInt8] = [0xEF, 0xBB, 0xBF]
      func utf16(_ text: String) -> [UInt8] { [0xFF, 0xFE] + text.utf8.flatMap { [$0, 0] } }
      let asJob = ["job", "run", "-output", "-json", "FILE"]
      let asVariables = ["job", "run", "-output", "-var-file", "FILE", job]
      let asConfiguration = ["config", "validate", "FILE"]
      let configuration = #"{"data_dir": "/var/lib/serai", "server": {"enabled": true}}"#
      let cases: [(arguments: [String], bytes: [UInt8], expected: String)] = [
        (asJob, mark + #"{"ID": "marked"}"#.utf8, "marked"),
        (asJob, utf16(#"{"ID": "x"}"#), "UTF-16"),
        (asJob, Array(#"{"ID": "Zo"#.utf8) + [0xEB] + #""}"#.utf8, "Latin-1"),
        (asVariables, mark + #"{"v": "marked"}"#.utf8, "marked"),
        (asVariables, Array("# values\rv = \"1\"\r".utf8), "CR line ends"),
        (asVariables, utf16("v = 1\n"), "UTF-16"),
        (asVariables, Array("v = \"Zo".utf8) + [0xEB] + "\"\n".utf8, "Latin-1"),
        (asConfiguration, mark + configuration.utf8, "Configuration is valid"),
        (asConfiguration, Array(#"{"datacenter": "Zo"#.utf8) + [0xEB] + #""}"#.utf8, "Latin-1"),
      ]
      for (arguments, bytes, expected) in cases {
        let path = scratch.folder + "/input"
        try Files.replace(path, with: bytes)
        let outcome = try await scratch.run(try Programs.path("serai"), arguments.map { $0 == "FILE" ? path : $0 })
        #expect((outcome.output + outcome.errors).contains(expected), "\(arguments): \(outcome)")
      }
    }
  }
}
