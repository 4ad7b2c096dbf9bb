import Codec
import Linux
import Model
import Storage
import TestJobfiles
import TestKit
import Testing

@testable import Client

/// Law 6 where the servers can't know: a node that was not heard of still runs what they gave up. Nothing that they
/// placed in that room begins before it has ended.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(5))) struct GivenUpTests {
  /// Runs until a second after it is told to end.
  private static func lingering() -> Allocation {
    var task = makeTask(script: "trap 'sleep 1; exit 0' INT; echo up; while :; do sleep 0.02; done")
    task.killTimeout = .seconds(20)
    return makeAllocation(tasks: [task])
  }

  private static func quick() -> Allocation { makeAllocation(type: "batch", tasks: [makeTask(script: "echo ran")]) }

  private func withLingering(
    _ body: (ClientFixture, _ old: Allocation, _ new: Allocation) async throws -> Void
  ) async throws {
    let fixture = try ClientFixture()
    let old = Self.lingering()
    do {
      _ = try await fixture.start()
      fixture.server.put(old)
      try await until("up") { fixture.logText(old, "main") == "up\n" }
      try await body(fixture, old, Self.quick())
    } catch {
      await fixture.cleanUp()
      throw error
    }
    await fixture.cleanUp()
  }

  private func expectInOrder(
    _ fixture: ClientFixture, _ old: Allocation, _ new: Allocation, end: AllocationClientStatus = .complete
  ) async throws {
    let ran = try await fixture.server.update(of: new.id, "the new one ran") { $0.clientStatus == .complete }
    let ended = try await fixture.server.update(of: old.id, "the old one ended") { $0.clientStatus == end }
    let began = try #require(ran.taskStates["main"]?.startedAt)
    let finished = try #require(ended.taskStates["main"]?.finishedAt)
    #expect(began >= finished, "began \(began), but what the servers gave up ended \(finished)")
    #expect(fixture.logText(new, "main") == "ran\n")
  }

  @Test func anAllocationBeginsAfterWhatTheSameMessageGivesUp() async throws {
    try await withLingering { fixture, old, new in
      fixture.server.giveUp(old.id, for: new)
      try await expectInOrder(fixture, old, new)
    }
  }

  @Test func anAllocationBeginsAfterWhatAnEarlierMessageGaveUp() async throws {
    try await withLingering { fixture, old, new in
      let other = Self.quick()
      fixture.server.giveUp(old.id, for: other)
      fixture.server.put(new)
      try await expectInOrder(fixture, old, new)
      try await expectInOrder(fixture, old, other)
    }
  }

  @Test func whatWasGivenUpWhileTheAgentWasAwayEndsFirst() async throws {
    try await withLingering { fixture, old, new in
      await fixture.leave()
      fixture.server.giveUp(old.id, for: new, isTold: false)
      _ = try await fixture.start()
      try await expectInOrder(fixture, old, new)
    }
  }

  @Test func theNextAgentWaitsToo() async throws {
    try await withLingering { fixture, old, new in
      fixture.server.giveUp(old.id, for: new)
      // The client has the word when it reports the new one, whatever it says of it.
      _ = try await fixture.server.update(of: new.id, "any word") { _ in true }
      await fixture.leave()
      _ = try await fixture.start()
      try await expectInOrder(fixture, old, new)
    }
  }

  @Test func whatTheServersForgotEndsFirst() async throws {
    try await withLingering { fixture, old, new in
      await fixture.leave()
      fixture.server.forget(old.id, for: new)
      _ = try await fixture.start()
      let pending = try await fixture.server.update(of: new.id, "pending") { $0.clientStatus == .pending }
      #expect(pending.taskStates["main"]?.state == .pending)
      try await expectInOrder(fixture, old, new, end: .lost)
      try await until("the directory is gone") { !Files.exists("\(fixture.base)/alloc/\(old.id)") }
    }
  }

  @Test func whatOnlyTheSupervisorKnowsEndsFirst() async throws {
    try await withLingering { fixture, old, new in
      await fixture.leave()
      try Files.removeTree(fixture.base + "/client")
      try Files.makeDirectories(fixture.base + "/client", permissions: 0o700)
      fixture.server.forget(old.id, for: new)
      _ = try await fixture.start()
      let ran = try await fixture.server.update(of: new.id, "the new one ran") { $0.clientStatus == .complete }
      #expect(ran.taskStates["main"]?.failed == false)
      #expect(fixture.logText(new, "main") == "ran\n")
    }
  }

  /// Two that an earlier agent had in its database and never began: neither waits for the other, and what is new waits for
  /// both no longer than they take to end.
  @Test func twoThatNeverBeganDoNotWaitForEachOther() async throws {
    let fixture = try ClientFixture()
    do {
      let (lost, new) = ([Self.quick(), Self.quick()], Self.quick())
      let store = try ClientStore(owning: try ClientDatabase(opening: fixture.base + "/client/state.db"))
      for var allocation in lost {
        allocation.clientStatus = .lost
        allocation.desiredStatus = .stop
        try await store.put(.allocations, key: allocation.id.description, Binary.encode(allocation))
        fixture.server.put(allocation)
      }
      await store.close()
      fixture.server.put(new)
      _ = try await fixture.start()
      _ = try await fixture.server.update(of: new.id, "the new one ran") { $0.clientStatus == .complete }
      #expect(fixture.logText(new, "main") == "ran\n")
      for allocation in lost { #expect(fixture.logText(allocation, "main").isEmpty, "what was given up never begins") }
    } catch {
      await fixture.cleanUp()
      throw error
    }
    await fixture.cleanUp()
  }
}
