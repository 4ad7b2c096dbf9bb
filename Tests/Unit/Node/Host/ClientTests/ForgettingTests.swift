import Codec
import Glibc
import Linux
import Model
import Runner
import ServerConnection
import TestJobfiles
import TestKit
import Testing

@testable import Client

/// `gc_max_allocs`: more than that many are kept only while they run or the servers don't know their end.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(5))) struct ForgettingTests {
  @Test func endedAllocationsGoWhenNewOnesComeButNotBeforeTheServersKnow() async throws {
    let fixture = try ClientFixture(maxAllocations: 1)
    do {
      let client = try await fixture.start()
      let all = (0..<3).map { _ in makeAllocation(type: "batch", tasks: [makeTask(script: "echo ran")]) }
      let directories = all.map { "\(fixture.base)/alloc/\($0.id)" }
      fixture.server.refuseUpdates(true)
      for allocation in all.prefix(2) {
        fixture.server.put(allocation)
        try await until("it has ended") { await client.runners[allocation.id]?.isFinished == true }
      }
      await client.collectByThresholds()
      await client.collectGarbage()
      await #expect(throws: (any Error).self) { try await client.collectGarbage(allocation: all[0].id) }
      #expect(await client.runners.count == 2)
      for directory in directories.prefix(2) { #expect(Files.exists(directory)) }

      fixture.server.refuseUpdates(false)
      let updates = await client.updates
      try await until("the servers know") { all.prefix(2).allSatisfy { updates.isConfirmed($0.id) } }
      fixture.server.put(all[2])
      try await until("room was made") { !Files.exists(directories[0]) && !Files.exists(directories[1]) }
      try await until("the last has ended") { await client.runners[all[2].id]?.isFinished == true }
      #expect(Files.exists(directories[2]))
    } catch {
      await fixture.cleanUp()
      throw error
    }
    await fixture.cleanUp()
  }

  /// The next agent ends it as its job says.
  @Test func nothingIsDeletedUnderATaskThatTheAgentLeavesEnding() async throws {
    let fixture = try ClientFixture()
    let script = "trap 'echo ending; sleep 3; exit 0' INT; echo up; while :; do sleep 0.02; done"
    let allocation = makeAllocation(tasks: [makeTask(script: script)])
    do {
      _ = try await fixture.start()
      fixture.server.put(allocation)
      try await until("up") { fixture.logText(allocation, "main") == "up\n" }
      fixture.server.remove(allocation.id)
      try await until("ending") { fixture.logText(allocation, "main") == "up\nending\n" }
      await fixture.leave()
      #expect(fixture.logText(allocation, "main") == "up\nending\n")
    } catch {
      await fixture.cleanUp()
      throw error
    }
    await fixture.cleanUp()
  }

  /// A task of `raw_exec` may leave a mount in its directory, which is not deleted through it.
  @Test func whatCouldNotBeDeletedIsDeletedByTheNextAgent() async throws {
    let fixture = try ClientFixture()
    let allocation = makeAllocation(type: "batch", tasks: [makeTask(script: "echo ran")])
    let directory = "\(fixture.base)/alloc/\(allocation.id)"
    let mounted = directory + "/alloc/data"
    do {
      let client = try await fixture.start()
      fixture.server.put(allocation)
      try await until("it has ended") { await client.runners[allocation.id]?.isFinished == true }
      let result = mount("none", mounted, "tmpfs", 0, nil)
      try #require(result == 0)
      defer { _ = umount(mounted) }
      await client.collectGarbage()
      try await until("it was tried") { await client.runners[allocation.id] == nil }
      #expect(Files.exists(mounted))
      await fixture.leave()
    } catch {
      await fixture.cleanUp()
      throw error
    }
    do {
      let next = try await fixture.start()
      await next.collectGarbage()
      try await until("it is gone") { await next.runners[allocation.id] == nil }
      #expect(!Files.exists(directory))
    } catch {
      await fixture.cleanUp()
      throw error
    }
    await fixture.cleanUp()
  }
}
