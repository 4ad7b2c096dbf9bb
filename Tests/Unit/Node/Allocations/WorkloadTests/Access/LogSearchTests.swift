import Codec
import Drivers
import Glibc
import Linux
import Model
import Testing

@testable import Supervisor
@testable import Workload

/// Lines of a log by time and pattern.
@Suite struct LogSearchTests {
  private static let second: Int64 = 1_000_000_000

  /// The log of a task "web", written as the supervisor does.
  private final class Log {
    let path: String

    init() throws {
      path = "/var/tmp/serai-search-" + (try Randomness.bytes(6).map { String($0, radix: 16) }.joined())
      try AllocationDirectory(path).ensure()
      try Files.makeDirectories(AllocationDirectory(path).task("web").logTimes)
    }

    deinit { try? Files.removeTree(path) }

    /// - Parameter writes: each with its time in seconds; nil for none.
    func add(file: Int, _ writes: [(time: Int64?, text: String)]) throws {
      var text: [UInt8] = []
      var marks: [Int64] = []
      for write in writes {
        if let time = write.time { marks += [Int64(text.count), time * second] }
        text += write.text.utf8
      }

      let name = "web.stdout.\(file)"
      try Files.replace("\(path)/alloc/logs/\(name)", with: text)
      if geteuid() == 0 { try #require(chown("\(path)/alloc/logs/\(name)", LogFiles.owner, LogFiles.owner) == 0) }
      if marks.isEmpty { return }
      let index = AllocationDirectory(path).task("web").logTimes + "/" + name
      try Files.replace(index, with: marks.withUnsafeBytes { Array($0) })
    }

    func frames(_ query: LogQuery) async throws -> [LogLines] {
      let files = AllocationFiles(directory: path, tasks: ["web"])
      var search = try await LogSearch.open(files, task: "web", kind: .stdout, query) { false }
      var all: [LogLines] = []
      while let more = try await search.next() { all += more }
      return all
    }

    func text(_ change: (inout LogQuery) throws -> Void) async throws -> String {
      var query = LogQuery()
      try change(&query)
      return String(decoding: try await frames(query).flatMap(\.data.bytes), as: UTF8.self)
    }
  }

  private func at(_ seconds: Int64) -> Timestamp { Timestamp(nanoseconds: seconds * Self.second) }

  @Test func aLineHasTheTimeOfItsFirstByte() async throws {
    let log = try Log()
    try log.add(file: 3, [(10, "one\ntw"), (20, "o\nthr")])
    try log.add(file: 4, [(30, "ee\r\nfour\n"), (40, "five")])

    #expect(try await log.text { _ in } == "one\ntwo\nthree\r\nfour\nfive")
    #expect(try await log.text { $0.since = at(20) } == "three\r\nfour\nfive")
    #expect(try await log.text { $0.since = at(21) } == "four\nfive")
    #expect(try await log.text { $0.since = at(41) } == "")
    #expect(try await log.text { $0.until = at(30) } == "one\ntwo\nthree\r\n")
    #expect(try await log.text { $0.waitsForLineEnd = true }.hasSuffix("four\n"))
    #expect(try await log.text { $0.pattern = try LinePattern("^t.*e$|iv") } == "three\r\nfive\n")
    let stamped = try await log.text {
      $0.showsTimes = true
      $0.pattern = try LinePattern("two")
    }
    #expect(stamped == "1970-01-01T00:00:10.000Z two\n")
  }

  @Test func linesWithoutTimesAreKeptUnlessTheirFileIsOlder() async throws {
    let log = try Log()
    try log.add(file: 0, [(nil, "old\n")])
    #expect(try await log.text { $0.since = at(10) } == "old\n")
    #expect(try await log.text { $0.since = at(4_000_000_000) } == "")
    #expect(try await log.text { $0.showsTimes = true } == "(time not recorded)      old\n")

    try log.add(file: 0, [(nil, "old\n"), (20, "new\n")])
    #expect(try await log.text { $0.since = at(10) } == "old\nnew\n")
    #expect(try await log.text { $0.since = at(21) } == "")
  }

  @Test(arguments: [nil, 0, 1, 700, 100_000])
  func pagesOfALargeLogAddUpToItsFilteredTail(tail: Int?) async throws {
    let log = try Log()
    let lines = (1...6000).map { (time: Int64($0), text: "\($0) \(String(repeating: "x", count: $0 % 200))\n") }
    for file in 0..<3 { try log.add(file: file, lines[file * 2000..<(file + 1) * 2000].map { ($0.time, $0.text) }) }

    var query = LogQuery()
    query.since = at(1500)
    query.until = at(5000)
    query.pattern = try LinePattern("7 ")
    query.tail = tail
    query.limit = 1000
    var found: [UInt8] = []
    while query.length != 0 {
      let frames = try await log.frames(query)
      found += frames.flatMap(\.data.bytes)
      let last = try #require(frames.last)
      query.tail = nil
      query.start = (try #require(Int(last.file.suffix(1))), last.end)
      query.length = last.remaining ?? 0
    }

    let wanted = lines.filter { (1500..<5000).contains($0.time) && $0.time % 10 == 7 }.suffix(tail ?? .max)
    #expect(String(decoding: found, as: UTF8.self) == wanted.map(\.text).joined())
  }

  @Test func anOverlongLineArrivesWholeWithOneTime() async throws {
    let log = try Log()
    let long = String(repeating: "x", count: 3 * LineFilter.longestLine)
    try log.add(file: 0, [(1, long), (2, "y\n")])
    #expect(try await log.text { $0.showsTimes = true } == "1970-01-01T00:00:01.000Z \(long)y\n")
    #expect(try await log.text { $0.tail = 1 } == "\(long)y\n")
  }

  @Test func aWrongOrCostlyPatternIsRefused() {
    #expect(throws: ClientError.self) { try LinePattern("(") }
    #expect(throws: ClientError.self) { try LinePattern("(a?){1000}") }
  }

  @Test func aTaskThatWritesSingleBytesGetsASmallIndex() {
    var budget = LogMarkBudget()
    let writes: Int64 = 1_000_000
    let marks = (0..<writes).count { budget.takeMark(offset: $0, maxFileBytes: 10 << 20, now: $0 * 1_000_000) }
    #expect((1000..<Int(writes) / 64).contains(marks))

    budget = LogMarkBudget()
    #expect((0..<10_000).allSatisfy { budget.takeMark(offset: $0 * 128, maxFileBytes: 10 << 20, now: $0 * 1_000_000) })
  }
}
