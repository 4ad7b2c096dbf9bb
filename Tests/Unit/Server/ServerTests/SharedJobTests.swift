import Codec
import Model
import State
import Testing

@testable import Server

/// How jobs travel to clients.
@Suite(.timeLimit(.minutes(10))) struct SharedJobTests {
  @Test func aJobIsSentOnce() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(
      makeJob("many", cpu: 1) { job in
        job.taskGroups = (0..<20).map { number in
          var group = job.taskGroups[0]
          group.name = "g\(number)"
          return group
        }
      })
    let allocations = server.reader.allocations(onNode: node.id)
    try #require(allocations.count == 20)

    var sender = SharedJobSender()
    var receiver = SharedJobReceiver()
    for expectedJobs in [1, 0] {
      let sent = try Binary.decode(NodeAllocationsMessage.self, from: Binary.encode(sender.message(for: allocations)))
      #expect(sent.jobs.count == expectedJobs && sent.allocations.allSatisfy { $0.job == nil })
      #expect(try receiver.resolve(sent).allocations.map { $0.job?.taskGroups.count } == allocations.map { _ in 20 })
    }
    await node.close()
    try await server.remove()
  }

  @Test(arguments: [(10, 1), (400_000, 4)])
  func largeJobsGoAheadOfTheirAllocations(jobBytes: Int, expectedMessages: Int) throws {
    var message = NodeAllocationsMessage()
    for number: UInt64 in 1...10 {
      var entry = NumberedJob()
      entry.number = number
      entry.job.id = "job-\(number)"
      entry.job.meta["large"] = String(repeating: "x", count: jobBytes)
      message.jobs.append(entry)
      message.allocations.append(Allocation())
      message.jobNumbers.append(number)
    }

    var sent: [NodeAllocationsMessage] = []
    while let jobs = message.takeSurplusJobs() { sent.append(jobs) }
    sent.append(message)
    #expect(sent.count == expectedMessages && sent.allSatisfy { Binary.encode($0).count < 2 << 20 })

    var receiver = SharedJobReceiver()
    let received: [Allocation] = try sent.flatMap { try receiver.resolve($0).allocations }
    #expect(received.map { $0.job?.id } == (1...10).map { "job-\($0)" })
  }

  @Test func aReleasedJobIsSentAgain() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one") {
      $0.nodeResources?.memory.memoryMB = 100_000
      $0.nodeResources?.disk.diskMB = 100_000
    }
    for number in 0..<SharedJobSender.retainedJobs + 2 { try await server.run(makeJob("job-\(number)", cpu: 1)) }
    let allocations = server.reader.allocations(onNode: node.id)
    var sender = SharedJobSender()
    var receiver = SharedJobReceiver()
    let first = sender.message(for: allocations)
    let second = sender.message(for: allocations)
    #expect(first.releasedJobs.count == 2 && second.jobs.count == 2)
    for message in [first, second] {
      #expect(try receiver.resolve(message).allocations.allSatisfy { $0.job?.id == $0.jobID })
    }
    var fresh = SharedJobReceiver()
    #expect(throws: CodecError.self) { try fresh.resolve(second) }
    await node.close()
    try await server.remove()
  }
}
