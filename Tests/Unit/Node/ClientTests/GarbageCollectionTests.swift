import ClientConfig
import Codec
import Testing

@testable import Client

@Suite struct GarbageCollectionTests {
  @Test func garbageIsCollectedOldestFirst() {
    func candidate(_ number: UInt64, _ seconds: Int64) -> GarbageCollection.Candidate {
      .init(id: Identifier(high: 0, low: number), finishedAt: Timestamp(nanoseconds: seconds))
    }
    let candidates = [candidate(1, 30), candidate(2, 10), candidate(3, 20)]
    var limits = ClientConfiguration.GarbageCollection()
    limits.maxAllocations = 4
    #expect(GarbageCollection.victims(candidates, total: 4, fullness: nil, limits: limits) == [])
    #expect(GarbageCollection.victims(candidates, total: 6, fullness: nil, limits: limits).map(\.low) == [2, 3])
    #expect(
      GarbageCollection.victims(
        candidates, total: 3, fullness: .init(diskPercent: 81, inodePercent: 0), limits: limits
      ).map(\.low) == [2])
    #expect(
      GarbageCollection.victims(
        candidates, total: 3, fullness: .init(diskPercent: 10, inodePercent: 10), limits: limits) == [])
  }
}
