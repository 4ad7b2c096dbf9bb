import Isolation
import Linux
import Testing

@testable import Supervisor

/// No root: encodings, log rotation.
@Suite struct WireTests {
  private let spec: TaskSpec = WireSamples.spec

  /// An agent and a supervisor of different releases talk to each other, and a running task keeps its record through upgrades.
  private func expectPinned<Value: WireValue & Equatable>(_ values: [Value], as pinned: [String]) throws {
    try #require(values.count == pinned.count)

    for (value, text) in zip(values, pinned) {
      let digits: [UInt8] = text.compactMap(\.hexDigitValue).map { UInt8($0) }
      let bytes: [UInt8] = stride(from: 0, to: digits.count, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }
      #expect(value.encoded == bytes, "\(value)")
      #expect(try Value(decoding: bytes) == value)
    }
  }

  @Test func requestsKeepTheirBytes() throws {
    try expectPinned(WireSamples.requests.map { Numbered(number: 7, body: $0) }, as: PinnedBytes.requests)
  }

  @Test func repliesKeepTheirBytes() throws {
    try expectPinned(WireSamples.replies.map { Numbered(number: 7, body: $0) }, as: PinnedBytes.replies)
  }

  @Test func recordsKeepTheirBytes() throws {
    try expectPinned([try WireSamples.record()], as: PinnedBytes.records)
  }

  @Test func theSharingOfMountsReachesTheSupervisor() throws {
    var sharing: TaskSpec = spec
    sharing.sandbox.sharesMounts = true
    #expect(try TaskSpec(decoding: sharing.encoded).sandbox.sharesMounts)
    #expect(try !TaskSpec(decoding: spec.encoded).sandbox.sharesMounts)
  }

  @Test func aMissingFieldReadsAsZeroAndNotAsTheDefaultOfItsType() throws {
    let limits = try CgroupLimits(decoding: [])
    #expect(limits.cpuShares == 0 && limits.pids == nil && limits.devices == nil && limits.oomKillsAll)
    #expect(throws: WireError(problem: "field 2: missing")) { try TaskSpec(decoding: []) }
    #expect(throws: WireError(problem: "unknown kind 8")) { try Numbered<Request>(decoding: [0x04, 8]) }
  }

  @Test func fieldsOfANewerSideAreSkipped() throws {
    var writer = WireWriter()
    spec.encode(to: &writer)
    writer.field(900, bytes: "new".utf8)
    writer.field(901, number: 5)
    #expect(try TaskSpec(decoding: writer.bytes) == spec)
  }

  @Test func theEncodingIsTheOneThatIsWrittenDown() {
    // Field 1 (bytes) "hi", field 2 (number) 300: key = tag * 2 + kind, 7 bits a byte.
    var writer = WireWriter()
    "hi".write(1, to: &writer)
    UInt64(300).write(2, to: &writer)
    Int64(-1).write(3, to: &writer)
    #expect(writer.bytes == [0x03, 2, 0x68, 0x69, 0x04, 0xac, 0x02, 0x06, 0x01])
  }

  @Test func damagedMessagesAreErrorsNeverCrashes() {
    let good = Numbered(number: 1, body: Request.start(spec)).encoded
    for length in 0..<good.count { _ = try? Numbered<Request>(decoding: Array(good.prefix(length))) }
    var random = SystemRandomNumberGenerator()
    for _ in 0..<20_000 {
      var bytes = good
      for _ in 0..<Int.random(in: 1...4, using: &random) {
        bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(in: 0...255, using: &random)
      }
      if let changed = try? Numbered<Request>(decoding: bytes), case .start(let spec) = changed.body {
        _ = try? Plan(spec.sandbox)
      }
    }
  }

  @Test func idsAreNamesAndNothingElse() {
    for id in ["a", "0f3b-1.web", "A_b"] { #expect(TaskSpec.isValid(id: id)) }
    for id in ["", ".", "..", ".a", "a/b", "a b", "a\n", "ä", String(repeating: "a", count: 129)] {
      #expect(!TaskSpec.isValid(id: id), "\(id)")
    }
  }
}

@Suite struct LogRotationTests {
  @Test func continuesInTheNewestFile() {
    let rotation = LogRotation(
      prefix: "web.stdout", maxFiles: 3, maxFileBytes: 100,
      existing: [
        "web.stdout.2", "web.stdout.10", "web.stderr.99", "web.stdout.x", "web.stdout.", "web.stdout.-1",
        "webb.stdout.50",
      ],
      size: { $0 == "web.stdout.10" ? 40 : 100 })
    #expect(rotation.fileName == "web.stdout.10" && rotation.offset == 40 && rotation.room == 60)
  }

  @Test func beginsTheNextFileWhenOneIsFullAndExpiresTheOldest() {
    var rotation = LogRotation(prefix: "p", maxFiles: 2, maxFileBytes: 10, existing: [], size: { _ in 0 })
    #expect(rotation.fileName == "p.0")
    let isFullAfterNine = rotation.wrote(9)
    #expect(!isFullAfterNine)
    #expect(rotation.room == 1)
    let isFull = rotation.wrote(1)
    #expect(isFull && rotation.fileName == "p.1" && rotation.room == 10)
    #expect(rotation.expired(["p.0", "p.1"]) == [])
    _ = rotation.wrote(10)
    #expect(rotation.expired(["p.0", "p.1", "p.2", "q.0"]) == ["p.0"])
  }

  @Test func aFullNewestFileIsNotAppendedTo() {
    let rotation = LogRotation(prefix: "p", maxFiles: 2, maxFileBytes: 10, existing: ["p.4"], size: { _ in 10 })
    #expect(rotation.fileName == "p.5" && rotation.offset == 0)
  }

  /// A job can have a template put there: the supervisor of all tasks must not end by it.
  @Test func theLastOfAllNumbersIsNoLogOfOurs() {
    var rotation = LogRotation(
      prefix: "p", maxFiles: 2, maxFileBytes: 10, existing: ["p.3", "p.\(Int.max)"], size: { _ in 10 })
    #expect(rotation.fileName == "p.4")
    #expect(rotation.wrote(10) && rotation.fileName == "p.5")
  }
}
