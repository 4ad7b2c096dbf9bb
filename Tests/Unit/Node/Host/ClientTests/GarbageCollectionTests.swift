import ClientConfig
import Codec
import Testing

@testable import Client

@Suite struct GarbageCollectionTests {
  @Test func garbageIsCollectedOldestFirst() {
    func candidate(_ number: UInt64, _ seconds: Int64) -> GarbageCollection.Candidate {
      .init(id: Identifier(high: 0, low: number), finishedAt: Timestamp(nanoseconds: seconds * 1_000_000_000))
    }
    let candidates = [candidate(1, 30), candidate(2, 10), candidate(3, 20)]
    var limits = ClientConfiguration.GarbageCollection()
    limits.maxAllocations = 4
    func victims(total: Int, diskPercent: Double? = nil, at second: Int64 = 100) -> [UInt64] {
      GarbageCollection.victims(
        candidates, total: total, fullness: diskPercent.map { .init(diskPercent: $0, inodePercent: 0) }, limits: limits,
        now: Timestamp(nanoseconds: second * 1_000_000_000)
      ).map(\.low)
    }
    #expect(victims(total: 4) == [] && victims(total: 6) == [2, 3])
    #expect(victims(total: 3, diskPercent: 81) == [2] && victims(total: 3, diskPercent: 10) == [])
    #expect(victims(total: 99, at: 39) == [2, 3] && victims(total: 99, at: 40) == [2, 3, 1])
    limits.grace = .minutes(9)
    #expect(victims(total: 99) == [] && victims(total: 99, diskPercent: 81) == [2])
  }
}
