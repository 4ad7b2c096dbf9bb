import Codec
import Testing

@testable import Scheduler

@Suite struct PlacementIdentifierTests {
  private func draw(_ count: Int, seed: UInt64) -> [Identifier] {
    var random = RandomBits(seed: seed)
    var identifiers = PlacementIdentifiers(count: count)
    return (0..<count).map { _ in identifiers.next(using: &random) }
  }

  /// Where there are many, each run lies side by side, and a run's first eight characters differ.
  @Test func manyComeInRuns() {
    let all = draw(1_000, seed: 1)
    #expect(Set(all).count == all.count)
    let runs = stride(from: 0, to: all.count, by: 64).map { Array(all[$0..<min($0 + 64, all.count)]) }
    for run in runs {
      #expect(run == run.sorted())
      #expect(Set(run.map(\.short)).count == run.count)
      #expect(Set(run.map { $0.description.prefix(5) }).count == 1)
    }
    #expect(Set(runs.map { $0[0].description.prefix(5) }).count == runs.count)
  }

  /// Few are told apart by their first characters, as random ones are.
  @Test func fewAreRandom() {
    var random = RandomBits(seed: 2)
    #expect(draw(127, seed: 2) == (0..<127).map { _ in Identifier(using: &random) })
  }

  /// They are UUIDs of version 4 all the same.
  @Test func areRandomUUIDsByTheirVersion() {
    for identifier in draw(300, seed: 3) {
      let text = Array(identifier.description)
      #expect(text[14] == "4" && "89ab".contains(text[19]))
    }
  }
}
