import Glibc
import Linux
import TestKit
import Testing

/// Tests use the helpers of Tests/Support/TestKit, not copies of their own.
@Suite struct TestKitTests {
  /// What to use, the pattern of a copy, and a line that the pattern must find.
  private static let bans: [(helper: String, pattern: String, example: String)] = [
    ("until", #"func (until|eventually|waitUntil|blockUntil)[(<]"#, "private func eventually<T>(_ look: () -> T?) {"),
    ("until", #"while .*\{ try.? await Task\.sleep"#, "while !isDone { try await Task.sleep(for: pause) }"),
    ("TemporaryFolder", #"mkdtemp\("#, "try #require(mkdtemp(&template) != nil)"),
    ("TemporaryFolder", #"tmp/serai-.*(random|getpid)\("#, #"let path = "/tmp/serai-x-\(Int.random(in: 0...9))""#),
    ("SeededGenerator", #"(struct|class) .*RandomNumberGenerator"#, "struct SplitMix: RandomNumberGenerator {"),
    ("SeededGenerator", #"&\+= 0x9E37|&\* 6_364_136"#, "state = state &* 6_364_136_223_846_793_005 &+ 1"),
    ("Programs.packageFolder", "#filePath", "var root = #filePath"),
    ("Programs.path", #"CommandLine\.arguments|readLink\("/proc/self/exe"#, "for argument in CommandLine.arguments {"),
    ("fileNames", #"opendir\("#, "guard let stream = opendir(path) else { return [] }"),
    ("isRoot", #"let isRoot\b"#, "let isRoot = geteuid() == 0"),
    ("Locked", #"class (Box|Locked)\b"#, "final class Box: Sendable {"),
  ]

  /// Plain text that every match has, since a regular expression for every line of every test is slow.
  private static let hints: [String] = [
    "ntil(", "ntil<", "eventually", "Task.sleep", "mkdtemp", "tmp/serai-", "NumberGenerator", "0x9E37", "6_364_136",
    "#filePath", "CommandLine.", "self/exe", "opendir", "isRoot", "class ",
  ]

  private func copies(in text: String) throws -> [(line: Int, helper: String)] {
    let bans = try Self.bans.map { (helper: $0.helper, pattern: try Regex($0.pattern)) }
    return text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false).enumerated().flatMap { number, bytes in
      let line = String(Substring(bytes))
      guard Self.hints.contains(where: { strstr(line, $0) != nil }) else { return [(line: Int, helper: String)]() }
      return bans.filter { line.contains($0.pattern) }.map { (number + 1, $0.helper) }
    }
  }

  @Test func noTestHasACopyOfAHelper() throws {
    let files = [
      "Unit", "Integration", "Isolation/SupervisorTests", "Conformance/OracleTests", "Simulation/SimulatorTests",
    ]
    .flatMap { swiftFiles(under: "\(Programs.packageFolder)/Tests/\($0)") }
    #expect(files.count > 300)
    for file in files where !file.hasSuffix("/TestKitTests.swift") {
      for copy in try copies(in: try contents(of: file)) {
        Issue.record("\(file):\(copy.line): use \(copy.helper) of TestKit")
      }
    }
  }

  @Test func eachBanFindsItsExample() throws {
    for ban in Self.bans {
      let found = try copies(in: "try await until(\"it is ready\") { isRoot }\n\(ban.example)\n")
      #expect(found.map(\.helper) == [ban.helper] && found.first?.line == 2, "\(ban.example)")
    }
  }

  @Test func aWaitThatRunsOutFailsAtItsLineAndSaysForWhat() async throws {
    let line = #line + 2
    await withKnownIssue {
      _ = try? await until(within: 0, orSay: { "the log" }) { line < 0 }
    } matching: { issue in
      issue.sourceLocation?.line == line && "\(issue.comments)".contains("{ line < 0 }")
        && "\(issue.comments)".contains("the log")
    }
  }

  /// A busy host only makes the polls fewer.
  @Test func aWaitPollsLessOftenAsItLasts() async throws {
    let end: ContinuousClock.Instant = .now + .seconds(1)
    var polls: Int = 0
    try await until {
      polls += 1
      return ContinuousClock.now >= end
    }
    #expect(polls <= 35)
  }

  @Test func aFolderIsRemovedWhenItsTestThrows() {
    var path = ""
    #expect(throws: Failure.self) {
      let folder = try TemporaryFolder(files: ["inner/file": "text"])
      path = folder.path
      if Files.exists(path + "/inner/file") { throw Failure("the test fails") }
    }
    #expect(!Files.exists(path))
  }

  /// The published values of SplitMix64.
  @Test func theSequenceOfASeedStays() {
    var random = SeededGenerator(seed: 0)
    #expect([random.next(), random.next()] == [0xE220_A839_7B1D_CDAF, 0x6E78_9E6A_A1B9_65F4])
  }
}
