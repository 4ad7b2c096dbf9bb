import CNIPlugins
import Net
import Testing

@testable import CNI

@Suite struct SharedTransactionTests {
  @Test(arguments: [true, false]) func thoseWhoWaitShareOneUnlessItFails(firstSucceeds: Bool) {
    let ids: [String] = ["a", "b", "c"]
    let transaction: SharedTransaction = .init()
    for id in ids {
      let group: RuleGroup = .init(chain: Chain(.nat, id), rules: [], entries: [])
      transaction.announce([.ipv4: RuleSet(groups: [group])], of: id)
    }

    var applied: [[String]] = []
    let outcomes: [Bool] = ids.map { id in
      transaction.commit(id) { _, set in
        applied.append(set.groups.map(\.chain.name).sorted())
        return firstSucceeds || id != "a"
      }
    }

    #expect(outcomes == [firstSucceeds, true, true])
    #expect(applied == (firstSucceeds ? [ids] : [ids, ["b", "c"]]))
  }
}
