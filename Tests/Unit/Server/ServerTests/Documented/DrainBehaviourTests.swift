import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

/// Draining a node, as the pages of `node drain` and of the `migrate` block describe it: who is told to leave it, and when. The
/// whole course of a drain is in DrainTests.
@Suite(.timeLimit(.minutes(10))) struct DrainBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    var deadline = Nanoseconds.hours(1)
    var ignoresSystem = false
    /// Seconds since the drain began.
    var after: Int64 = 0
    /// How many of the job's allocations are told to leave.
    let leaving: Int
    /// Whether the drain is over: nothing is left to wait for.
    var isDone = false
  }

  static let batch = Jobfile(type: "batch", count: 2)

  /// Three of them fit on the node.
  private static func service(_ blocks: String = "") -> Jobfile {
    Jobfile(count: 3, group: blocks, resources: "cpu = 100\nmemory = 64")
  }

  static let rows = [
    Row(sentence: "one allocation of a group moves at a time", file: service(), leaving: 1),
    Row(
      sentence: "migrate says how many move at a time",
      file: service("migrate {\nmax_parallel = 2\n}"), leaving: 2),
    Row(sentence: "batch jobs may end by themselves until the deadline", file: batch, after: 3_500, leaving: 0),
    Row(sentence: "at the deadline what is left has to go", file: batch, after: 3_610, leaving: 2),
    Row(sentence: "a deadline may be given", file: batch, deadline: .minutes(5), after: 310, leaving: 2),
    Row(
      sentence: "without a deadline batch jobs take as long as they need", file: batch, deadline: .zero, after: 7_200,
      leaving: 0),
    Row(
      sentence: "-force lets everything go at once", file: service(), deadline: .seconds(-1), leaving: 3),
    Row(sentence: "system jobs go when nothing else is left", file: Jobfile(type: "system"), leaving: 1),
    Row(
      sentence: "-ignore-system leaves system jobs where they are", file: Jobfile(type: "system"), ignoresSystem: true,
      leaving: 0, isDone: true),
  ]

  @Test(arguments: rows) func aDrainedNode(_ row: Row) async throws {
    let server = try await TestServer()
    let full = try await FakeNode(server, "full")
    try await server.register(row.file)
    try await full.runAll(server, healthy: true)
    let empty = try await FakeNode(server, "empty")
    var request = NodeUpdateDrainRequest()
    var spec = DrainSpec()
    (spec.deadline, spec.ignoreSystemJobs) = (row.deadline, row.ignoresSystem)
    request.drainSpec = spec
    _ = try await server.server.nodes.drain(full.id, request)
    try await server.settle()
    try await server.pass(row.after, [full, empty])
    let here = server.reader.allocations(onNode: full.id).map(\.value)
    #expect(here.count { $0.isServerTerminal || $0.desiredTransition.migrate == true } == row.leaving)
    let node = try #require(server.reader.node(full.id)?.value)
    #expect(node.schedulingEligibility == .ineligible, "it takes nothing new, whatever becomes of the drain")
    #expect((node.drainStrategy == nil) == row.isDone)
    await full.close()
    await empty.close()
    try await server.remove()
  }
}
