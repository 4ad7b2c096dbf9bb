import Async
import Codec
import Glibc
import Linux
import Model
import State
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct DryRunTests {
  @Test func runsAreBoundedAndEndWithTheirCallers() async throws {
    let cluster = try await TestServer()
    try await cluster.run(makeJob("a"))
    let dryRuns = cluster.server.dryRuns
    let threads = Locked<[String]>([])
    @Sendable func endless() async throws {
      try await dryRuns.run { _, cancellation in
        let name = String(decoding: (try? Files.read("/proc/thread-self/comm")) ?? [], as: UTF8.self)
        threads.withLock { $0.append(name) }
        while !cancellation.isCancelled { usleep(1000) }
      }
    }
    let running = (0..<DryRuns.threads).map { _ in Task { try await endless() } }
    try await until("all threads are busy") { threads.withLock { $0.count } == DryRuns.threads }

    var request = JobPlanRequest()
    request.job = makeJob("b")
    let waiting = [
      Task { try await endless() },
      Task { [request] in _ = try await dryRuns.plan(request, namespace: "default") },
      Task { _ = try await dryRuns.explainPlacement(of: JobKey("default", "a")) },
    ]
    // The core goes on meanwhile.
    try await cluster.run(makeJob("c"))
    for task in waiting + running { task.cancel() }
    for task in waiting + running {
      let error = await #expect(throws: ServerError.self) { try await task.value }
      #expect(error?.message == "the request was cancelled")
    }
    #expect(threads.withLock { $0 } == Array(repeating: "dry-run\n", count: DryRuns.threads))
    #expect(try await dryRuns.plan(request, namespace: "default").failedTGAllocs.keys.sorted() == ["web"])
    try await cluster.remove()
  }
}
