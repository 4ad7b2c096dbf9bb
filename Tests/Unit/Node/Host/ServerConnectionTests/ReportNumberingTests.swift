import Codec
import Model
import Testing

@testable import ServerConnection

@Suite struct ReportNumberingTests {
  private func number(_ text: String, _ numbering: inout ReportNumbering, at time: Int64 = 0) -> UInt64 {
    var update: AllocationClientUpdate = .init()
    update.clientDescription = text
    update.modifyTime = Timestamp(nanoseconds: time)
    return numbering.numbered(update).sequence
  }

  @Test func onlyARepetitionKeepsItsNumber() {
    var numbering: ReportNumbering = .init(epoch: 0)
    let numbers: [UInt64] = zip(["up", "up", "down", "up"], [9, 8, 7, 6]).map { number($0, &numbering, at: $1) }
    #expect(numbers == [1, 1, 2, 3])
  }

  @Test(arguments: [7, 8] as [UInt32]) func theNextAgentGetsAheadOfAllThatItsPredecessorSent(epoch: UInt32) {
    var earlier: ReportNumbering = .init(epoch: 7)
    let sent: [UInt64] = ["a", "b", "c"].map { number($0, &earlier) }

    var next: ReportNumbering = .init(epoch: epoch)
    let isBehind: Bool = number("d", &next) < sent[1]
    #expect(isBehind == (epoch == 7))
    if isBehind { next.advance(past: sent[1]) }
    #expect(number("d", &next) > sent[2])
  }
}
