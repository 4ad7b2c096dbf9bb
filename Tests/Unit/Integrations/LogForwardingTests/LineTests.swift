import Codec
import TestKit
import Testing

@testable import LogForwarding

@Suite struct LineTests {
  private func split(_ text: String, max: Int = 8, isComplete: Bool = false) -> [String] {
    LineSplitter(maxLineBytes: max).lines(of: Array(text.utf8), limit: .max, isComplete: isComplete).map {
      String(decoding: $0.text, as: UTF8.self)
    }
  }

  @Test func aLastLineWithoutAnEndWaitsUntilNothingFollows() {
    #expect(split("a\r\n\nb") == ["a", ""])
    #expect(split("a\r\n\nb", isComplete: true) == ["a", "", "b"])
  }

  @Test func longLinesAreCutBetweenCharacters() {
    #expect(split("12345678\r\n123456789\n") == ["12345678", "12345678", "9"])
    #expect(split("1234567€\n") == ["1234567", "€"])
  }

  @Test func anyBytesAreCoveredOnceHoweverTheyArrive() {
    var random = SeededGenerator(seed: 7)
    for _ in 0..<500 {
      let splitter = LineSplitter(maxLineBytes: 1 + random.below(12))
      let bytes: [UInt8] = (0..<random.below(80)).map { _ in
        [0x0A, 0x0D, 0x80, 0xE2, 0, 0x41, 0x41, 0x41][random.below(8)]
      }
      let whole = splitter.lines(of: bytes, limit: .max, isComplete: true)
      #expect(whole.reduce(0) { $0 + $1.size } == bytes.count)
      #expect(whole.allSatisfy { $0.text.count <= splitter.maxLineBytes && !$0.text.contains(0x0A) })
      let first = splitter.lines(of: Array(bytes[..<random.below(bytes.count + 1)]), limit: .max, isComplete: false)
      let rest = Array(bytes[first.reduce(0) { $0 + $1.size }...])
      #expect(first + splitter.lines(of: rest, limit: .max, isComplete: true) == whole)
      if let cursors = Cursor.decode(bytes, count: 2) { #expect(Cursor.encode(cursors) == bytes) }
    }
  }

  private let group = LineGroup(
    labels: ["job": "my job", "task": "t", "stream": "stderr", "node": "n1", "alloc_id": "a1", "x": "\"]\\\n"],
    lines: [Line(text: [0x68, 0xFF], size: 3, time: 1_000_000_001_234_567_891)])

  @Test func syslogEscapesLabelsAndKeepsTheText() {
    let data = #"[serai@32473 alloc_id="a1" job="my job" node="n1" stream="stderr" task="t" x="\"\]\\ "] h"#
    let format = SyslogFormat(facility: 16)
    let header = "<131>1 2001-09-09T01:46:41.234567Z n1 my_job.t a1 stderr "
    #expect(format.messages(of: group)(group.lines[0]) == Array((header + data).utf8) + [0xFF])
    #expect(format.localMessages(of: group)(group.lines[0]) == Array("<131>my_job.t: \(data)".utf8) + [0xFF])
  }

  @Test func lokiGetsTimesAsStringsAndValidUTF8() throws {
    let stream = try JSON.decode(JSONValue.self, from: LokiSink.body([group]))["streams"]?.arrayValue?.first
    #expect(stream?["values"] == [["1000000001234567891", "h\u{FFFD}"]])
    #expect(stream?["stream"]?["x"] == "\"]\\\n")
  }

  @Test func addresses() {
    #expect(SyslogAddress(parsing: "tls://logs.example") == .tls(host: "logs.example", port: 6514))
    #expect(SyslogAddress(parsing: "udp://[::1]:55") == .udp(host: "::1", port: 55))
    for wrong in ["", "host:514", "tcp://", "tcp://h:0", "tcp://h:99999", "tcp://h/x", "unix://log", "http://h"] {
      #expect(SyslogAddress(parsing: wrong) == nil, "\(wrong)")
    }
  }
}
