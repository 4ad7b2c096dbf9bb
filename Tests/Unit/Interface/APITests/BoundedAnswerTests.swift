import Async
import Codec
import HTTP
import Model
import TestKit
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct BoundedAnswerTests {
  private func text(_ count: Int) -> String { String(repeating: "x", count: count) }

  @Test(arguments: [false, true]) func aLongTextArrivesWholeInSmallPieces(isPretty: Bool) async throws {
    let value: [String] = [text(1 << 20), "a\nline"] + (0..<20_000).map { "\($0)" }
    let long = JSONText(isPretty: isPretty, ending: [0x0A]) { value.write(to: &$0) }
    let pieces = Locked<[[UInt8]]>([])
    try await long.send(to: HTTPBodyWriter(forwardingTo: { piece in pieces.withLock { $0.append(piece) } }))

    let sent: [[UInt8]] = pieces.withLock { $0 }
    #expect(long.whole == nil && sent.allSatisfy { $0.count < JSONText.wholeBytes })
    #expect(Array(sent.joined()) == JSON.encode(value, pretty: isPretty) + [0x0A])
    #expect(JSONText { "short".write(to: &$0) }.whole == JSON.encode("short"))
  }

  @Test func anEndlessListEndsWithItsReader() async throws {
    let ends = Locked<Int>(0)
    let endless = JSONText { writer in
      writer.writeList(count: 0) { "row" }
      ends.withLock { $0 += 1 }
    }

    await #expect(throws: CancellationError.self) {
      try await endless.send(to: HTTPBodyWriter(forwardingTo: { _ in throw CancellationError() }))
    }
    try await until("the first attempt and the thread have ended") { ends.withLock { $0 } == 2 }
  }

  @Test(arguments: [false, true]) func aStalledReaderGivesWayOnlyToAnother(anotherWaits: Bool) async throws {
    let threads = AnswerThreads(count: 1, patience: .milliseconds(20))
    let value: String = text(1 << 20)
    let long = JSONText { value.write(to: &$0) }
    let hasStalled = Locked<Bool>(false)
    let mayRead = Locked<Bool>(false)
    let stalling = HTTPBodyWriter(forwardingTo: { _ in
      hasStalled.withLock { $0 = true }
      try await until("the reader goes on") { mayRead.withLock { $0 } }
    })
    let first = Task { try await long.send(to: stalling, on: threads) }
    try await until("the first answer has the thread") { hasStalled.withLock { $0 } }

    if anotherWaits {
      let received = Locked<[UInt8]>([])
      try await long.send(to: HTTPBodyWriter(forwardingTo: { piece in received.withLock { $0 += piece } }), on: threads)
      #expect(received.withLock { $0 } == JSON.encode(value))
    } else {
      // Nothing is to happen, for ten times the patience.
      await sleep(for: .milliseconds(200))
    }

    mayRead.withLock { $0 = true }
    let isComplete: Bool = (try? await first.value) != nil
    #expect(isComplete == !anotherWaits)
  }

  @Test func anOutlineHasNoTasks() async throws {
    try await SecuredAPI.with { api in
      func job(_ query: String) async throws -> Job {
        let answer = try await api.manage(.get, "/v1/node/\(api.node.id)/allocations\(query)")
        return try #require(try JSON.decode([Allocation].self, from: answer.bytes).first?.job)
      }
      let whole: Job = try await job("")
      let outline: Job = try await job("?outline=true")
      #expect(outline.type == whole.type && outline.taskGroups[0].ephemeralDisk == whole.taskGroups[0].ephemeralDisk)
      #expect(outline.taskGroups[0].tasks.isEmpty && !whole.taskGroups[0].tasks.isEmpty)
    }
  }

  @Test func theErrorsOfAJobAreFewAndShort() async throws {
    let api = try await TestAPI()
    let rule = #"{"LTarget": "${attr.a}", "Operand": "regexp", "RTarget": "("}"#
    let rules: String = Array(repeating: rule, count: 2000).joined(separator: ",")
    let body = job("a").replacing(#""Name": "main""#, with: #""Name": "\#(text(20_000))", "Constraints": [\#(rules)]"#)

    let answer = try JSON.decode(
      JobValidateResponse.self, from: try await api.ask(.put, "/v1/validate/job", body).bytes)
    #expect(answer.validationErrors.count == JobLimits.maximumReportedProblems)
    #expect(answer.validationErrors.allSatisfy { $0.utf8.count < 2 * JobLimits.longestProblem })
    let refusal = try await api.ask(.put, "/v1/jobs", body)
    #expect(refusal.status == 400 && refusal.bytes.count < 2 * JSONText.wholeBytes)
    try await api.remove()
  }

  @Test(arguments: [
    ("job/parent/dispatch", #"{"Meta": {"n": "@"}}"#, "Meta"),
    ("job/plain/scale", #"{"Target": {"Group": "g"}, "Message": "@"}"#, "Message"),
    ("job/plain/versions/tagged/tag", #"{"Description": "@"}"#, "Description"),
    ("namespace/team", #"{"Meta": {"n": "@"}}"#, "Meta"), ("node/pool/gpu", #"{"Meta": {"n": "@"}}"#, "Meta"),
  ]) func aStoredRecordHasALimit(path: String, body: String, field: String) async throws {
    let api = try await TestAPI()
    try await api.register("plain")
    let parent = job("parent").replacing(#""service""#, with: #""batch", "ParameterizedJob": {"MetaOptional": ["n"]}"#)
    try #require(try await api.ask(.put, "/v1/jobs", parent).status == 200)

    let refusal = try await api.ask(.put, "/v1/\(path)", body.replacing("@", with: text(1 << 20)))
    #expect(refusal.status == 400 && refusal.text.hasSuffix("shorten \(field)"), "\(refusal.text.prefix(300))")
    #expect(try await api.ask(.put, "/v1/\(path)", body.replacing("@", with: text(100))).status == 200)
    try await api.remove()
  }
}
