import Codec
import Glibc
import Linux
import Model
import Storage
import TestKit
import Testing

@testable import Runner

@Suite(.timeLimit(.minutes(10))) struct StoredJobsTests {
  private func allocation(priority: Int) -> Allocation {
    var generator = SystemRandomNumberGenerator()
    var job = Job()
    job.id = "job"
    job.priority = priority
    var allocation = Allocation()
    allocation.id = Identifier(using: &generator)
    allocation.job = job
    return allocation
  }

  @Test func aJobIsStoredOnceUntilItsLastAllocationGoes() async throws {
    let folder = try TemporaryFolder()
    let store = try ClientStore(owning: try ClientDatabase(opening: folder.path + "/state.db"))
    var (first, second) = (allocation(priority: 1), allocation(priority: 1))
    // As earlier versions stored it.
    let older = allocation(priority: 3)
    try await store.put(.allocations, key: older.id.description, Binary.encode(older))
    let jobs = StoredJobs()
    for each in [first, second] { jobs.save(each, to: store) { _ in } }
    #expect(try await store.records(.jobs).count == 1)
    first.job?.priority = 2
    jobs.save(first, to: store) { _ in }
    #expect(try await store.records(.jobs).count == 2)

    let restarted = StoredJobs()
    let loaded = try await restarted.load(from: store)
    #expect(loaded == [first, second, older].sorted { $0.id < $1.id })
    second.job?.priority = 2
    restarted.save(second, to: store) { _ in }
    #expect(try await store.records(.jobs).count == 1)
    try await restarted.forget(first.id, in: store)
    #expect(try await store.records(.jobs).count == 1)
    try await restarted.forget(second.id, in: store)
    #expect(try await store.records(.jobs).isEmpty)
    #expect(try await store.records(.allocationJobs).isEmpty)
    await store.close()
  }
}
