import Codec
import Model
import Synchronization
import TestJobfiles
import TestKit
import Testing

@testable import Client
@testable import Lifecycle
@testable import Runner
@testable import Workload

/// The calls that the hooks of a test have received.
private final class Journal: Sendable {
  private let entries: Mutex<[String]> = Mutex([])
  /// The entry whose call fails.
  private let failing: String

  init(failing: String = "") { self.failing = failing }

  func note(_ entry: String) throws(HookFailure) {
    entries.withLock { $0.append(entry) }
    if entry == failing { throw HookFailure("\(entry) failed") }
  }

  /// The entries up to and including `last`, which are then forgotten.
  func take(through last: String) async throws -> [String] {
    try await until(last, orSay: { entries.withLock { "\($0)" } }) {
      entries.withLock { $0.contains(last) }
    }
    return entries.withLock { all in
      defer { all = [] }
      return all
    }
  }
}

private protocol Label { static var text: String { get } }
private enum First: Label { static let text: String = "1" }
private enum Second: Label { static let text: String = "2" }

private struct Runs: Record {
  var count: Int = 0
  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Count", &count) }
}

private final class Shared<Name: Label>: AllocationHook {
  static var name: String { "a" + Name.text }
  var state: Runs = Runs()
  private let journal: Journal

  init(_ journal: Journal) { self.journal = journal }

  func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    state.count += 1
    try journal.note("\(Self.name) prerun")
  }

  func restore(in context: isolated any HookContext) async { try? journal.note("\(Self.name) restore \(state.count)") }
  func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    try journal.note("\(Self.name) postrun")
  }
}

private final class Own<Name: Label>: TaskHook {
  static var name: String { "t" + Name.text }
  var state: Runs = Runs()
  private let journal: Journal

  init(_ journal: Journal) { self.journal = journal }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    state.count += 1
    try journal.note("\(Self.name) prerun")
  }

  func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    try? journal.note("\(Self.name) restore \(state.count)")
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    try? journal.note("\(Self.name) poststart")
  }

  func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    try journal.note("\(Self.name) exited")
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    try journal.note("\(Self.name) postrun")
  }
}

/// The order in which the runner calls hooks.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(5))) struct HookTests {
  private static let start: [String] = ["a1 prerun", "a2 prerun", "t1 prerun", "t2 prerun"]
  private static let running: [String] = ["t1 poststart", "t2 poststart"]
  private static let exit: [String] = ["t2 exited", "t1 exited"]
  private static let end: [String] = ["t2 postrun", "t1 postrun", "a2 postrun", "a1 postrun"]

  private func with(_ journal: Journal, _ body: (ClientFixture, @escaping HookFactory, Allocation) async throws -> Void)
    async throws
  {
    let order: HookFactory = { _ in
      HookOrder(allocation: [Shared<First>(journal), Shared<Second>(journal)]) {
        [DirectoryHook(), Own<First>(journal), Own<Second>(journal)]
      }
    }
    let fixture = try ClientFixture()
    let allocation = makeAllocation(tasks: [makeTask(driver: "raw_exec", script: "exec sleep 86400")])
    fixture.server.put(allocation)
    do { try await body(fixture, order, allocation) } catch { Issue.record(error) }
    await fixture.cleanUp()
  }

  @Test func hooksRunInOrderKeepTheirStateAndAreUndoneInReverse() async throws {
    let journal = Journal(failing: "a2 postrun")
    try await with(journal) { fixture, order, allocation in
      _ = try await fixture.start(hooks: order)
      #expect(try await journal.take(through: "t2 poststart") == Self.start + Self.running)

      await fixture.leave()
      let client = try await fixture.start(hooks: order)
      let restored: [String] = ["a1 restore 1", "a2 restore 1", "t1 restore 1", "t2 restore 1"]
      #expect(try await journal.take(through: "t2 poststart") == restored + Self.running)

      try await client.restart(allocation: allocation.id)
      #expect(try await journal.take(through: "t2 poststart") == Self.exit + Self.start + Self.running)

      fixture.server.stop(allocation.id)
      #expect(try await journal.take(through: "a1 postrun") == Self.exit + Self.end)
      // One of them has failed.
      try await client.collectGarbage(allocation: allocation.id)
      #expect(try await journal.take(through: "a1 postrun") == Self.end)
    }
  }

  @Test(arguments: [("a1 prerun", ["a1 prerun"]), ("t1 prerun", Array(start.dropLast()) + exit)])
  func aFailedSetUpIsUndone(failing: String, calls: [String]) async throws {
    let journal = Journal(failing: failing)
    try await with(journal) { fixture, order, allocation in
      _ = try await fixture.start(hooks: order)
      #expect(try await journal.take(through: "a1 postrun") == calls + Self.end)
      let failed = try await fixture.server.update(of: allocation.id, "it fails") { $0.clientStatus == .failed }
      #expect(failed.taskStates["main"]?.events.contains { $0.displayMessage == "\(failing) failed" } == true)
    }
  }
}
