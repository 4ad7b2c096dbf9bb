import Glibc
import Synchronization
import TestKit
import Testing

@testable import Log

/// Keeps lines in memory.
private final class MemorySink: LogSink {
  private let stored = Mutex<[String]>([])
  var lines: [String] { stored.withLock { $0 } }
  func write(line: String) { stored.withLock { $0.append(line) } }
}

@Suite struct LogTests {
  // The date is RFC 3339's own example of section 5.8 shifted to UTC: 1996-12-20T00:39:57Z is 851042397.
  @Test func aTextLineCarriesTimeLevelModuleMessageAndFields() {
    let record = LogLine(
      seconds: 851_042_397, milliseconds: 7, level: .info, module: "client", message: "node registered",
      fields: [("node_id", "a1"), ("reason", "two words")])
    #expect(
      record.renderedAsText()
        == "1996-12-20T00:39:57.007Z [INFO]  client: node registered: node_id=a1 reason=\"two words\"")
  }

  @Test(arguments: [(0, "1970-01-01"), (951_782_400, "2000-02-29"), (1_709_164_800, "2024-02-29"), (-1, "1969-12-31")])
  func datesAreGregorian(seconds: Int, expected: String) {
    let record = LogLine(seconds: seconds, milliseconds: 0, level: .warn, module: "m", message: "x")
    #expect(record.timestamp.hasPrefix(expected))
  }

  @Test(arguments: [(LogLevel.error, 3), (.warn, 4), (.info, 6), (.debug, 7), (.trace, 7)] as [(LogLevel, Int32)])
  func syslogGetsTheLevelAsSeverity(_ level: LogLevel, _ severity: Int32) {
    let line = LogLine(seconds: 0, milliseconds: 0, level: level, module: "m", message: "[ERROR] \"x\"")
    #expect(SyslogSink.severity(of: line.renderedAsText()) == severity)
    #expect(SyslogSink.severity(of: line.renderedAsJSON()) == severity)
  }

  @Test func facilitiesHaveNames() {
    #expect(SyslogSink(facility: "local7") != nil)
    #expect(SyslogSink(facility: "LOCAL8") == nil)
  }

  @Test func controlsBeyondASCIIAreEscapedToo() {
    let record = LogLine(
      seconds: 0, milliseconds: 0, level: .error, module: "m", message: "\u{9b}\u{202e}", fields: [("k", "é\u{9b}")])
    #expect(record.renderedAsText().hasSuffix("m: \\x9b\\u202e: k=é\\x9b"))
  }

  @Test func aNewlineInAMessageCannotForgeASecondLine() {
    let record = LogLine(
      seconds: 0, milliseconds: 0, level: .error, module: "m", message: "a\nb", fields: [("k", "c\r\u{1b}[31m\"")])
    #expect(!record.renderedAsText().contains("\n"))
    #expect(record.renderedAsText().hasSuffix("m: a\\nb: k=\"c\\r\\x1b[31m\\\"\""))
    #expect(record.renderedAsJSON().contains("\"@message\":\"a\\u000ab\""))
  }

  @Test func linesBelowTheLevelAreNotBuilt() {
    let sink = MemorySink()
    let logger = Logger(module: "agent", level: .warn, sink: sink)
    var built = false
    func message() -> String {
      built = true
      return "quiet"
    }
    logger.info(message())
    #expect(!built && sink.lines.isEmpty)
    logger.named("http").level = .trace
    logger.info(message())
    #expect(built && sink.lines.count == 1)
    #expect(sink.lines.first?.contains("agent: quiet") == true)
  }

  @Test func followersGetWhatTheyAskForWhateverTheSinkGets() async {
    let sink = MemorySink()
    let logger = Logger(module: "agent", level: .error, sink: sink)
    logger.info("before")
    var lines: AsyncStream<String>? = logger.follow(from: .info)
    logger.named("http").debug("too quiet")
    logger.named("http").info("heard")
    for number in 0..<600 { logger.warn("flood \(number)") }
    var read: [String] = []
    for await line in lines ?? AsyncStream(unfolding: { nil }) {
      read.append(line)
      if read.count == 512 { logger.warn("after the flood") }
      if line.hasSuffix("after the flood") { break }
    }
    #expect(read.first?.hasSuffix("agent.http: heard") == true)
    #expect(read.dropLast().last == "[89 lines are missing here: they came faster than they were read]")
    #expect(sink.lines.isEmpty)
    lines = nil
    var built = false
    func message() -> String {
      built = true
      return "nobody listens"
    }
    logger.warn(message())
    #expect(!built, "without followers lines below the level are not built")
  }

  @Test func aFileIsSetAsideWhenFullAndTheOldestIsDeleted() throws {
    let folder = try TemporaryFolder()
    let now = Mutex(1000)
    let sink = try FileSink(
      path: folder.path + "/agent.log", rotation: .init(bytes: 20, seconds: 0, maxFiles: 2),
      clock: { now.withLock { $0 } })
    for number in 0..<10 {
      now.withLock { $0 += 1 }
      sink.write(line: "line number \(number)")
    }
    #expect(try fileNames(in: folder.path) == ["agent-1009.log", "agent-1010.log", "agent.log"])
  }

  @Test func aMovedOrDeletedFileIsReplaced() throws {
    let folder = try TemporaryFolder()
    let directory = folder.path + "/audit"
    let path = directory + "/audit.log"
    try #require(mkdir(directory, 0o700) == 0)
    let sink = try FileSink(path: path, clock: { 0 })

    try #require(rename(path, path + ".1") == 0)
    try sink.append(line: "after a move")
    #expect(try fileNames(in: directory) == ["audit.log", "audit.log.1"])

    try #require(unlink(path) == 0 && unlink(path + ".1") == 0)
    try sink.append(line: "after a deletion")
    #expect(try fileNames(in: directory) == ["audit.log"])

    // Without its directory the line is lost, which an enforced audit log has to know.
    try #require(unlink(path) == 0 && rmdir(directory) == 0)
    #expect(throws: LogFileError.self) { try sink.append(line: "without a directory") }
  }

  @Test func anUnwritablePathIsNamedInTheError() {
    let error = #expect(throws: LogFileError.self) {
      try FileSink(path: "/nonexistent/serai/agent.log", clock: { 0 })
    }
    #expect(error?.description.contains("/nonexistent/serai/agent.log") == true)
  }
}
