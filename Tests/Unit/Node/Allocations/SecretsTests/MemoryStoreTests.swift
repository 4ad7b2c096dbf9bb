import Async
import Codec
import Log
import Model
import Secrets
import Testing

@Suite struct MemoryStoreTests {
  private static let rounds = 3000

  /// The sweep for orphans reads files that their tasks may remove at any moment.
  @Test func aValueThatIsRemovedDuringAReadIsWholeOrAbsent() async {
    let store = MemoryStore(log: .silent)
    let key = MemoryStore.Key(allocation: Identifier(random: .random(in: 0 ... .max), 0), task: "web", purpose: "test")
    var secret = TaskSecret()
    secret.name = "db"

    store.save(secret, as: key)
    #expect(store.load(TaskSecret.self, key)?.name == "db")

    async let writer: Void = BlockingPool.shared.run { [secret] in
      for _ in 0..<Self.rounds {
        store.save(secret, as: key)
        store.remove(key)
      }
    }
    let names = await BlockingPool.shared.run {
      Set((0..<Self.rounds).compactMap { _ in store.load(TaskSecret.self, key)?.name })
    }
    await writer

    #expect(names.isSubset(of: ["db"]))
    #expect(store.load(TaskSecret.self, key) == nil)
  }
}
