import Codec
import Model
import State
import Testing

@testable import Server

@Suite struct CatalogKeysTests {
  private func read(_ key: String, isPrefix: Bool = false) -> [String] {
    let stored: [(String, ByteKeyedMap)] = [
      ("consul/kv", ["top.yml": "1", "value": "2"]), ("consul/kv/app", ["value": "3", "db": "4", "v1.2/x": "5"]),
      ("consul/kv/app/db", ["value": "6"]), ("consul/kv/apple", ["value": "7"]),
    ]
    let variables = stored.map { path, items in
      var variable = Variable()
      (variable.path, variable.items) = (path, items)
      return variable
    }
    return CatalogKeys(namespace: "default", key: key, isPrefix: isPrefix).entries(of: variables)
      .map { "\($0.key)=\($0.value)" }
  }

  @Test func anItemIsAKeyAndTheDeeperVariableWins() {
    #expect(
      ["top.yml", "value", "app", "app/db", "app/v1.2/x", "app/value"].flatMap { read($0) }
        == ["top.yml=1", "value=2", "app=3", "app/db=6", "app/v1.2/x=5"])
    #expect(read("app/", isPrefix: true) == ["app/db=6", "app/v1.2/x=5"])
    #expect(read("", isPrefix: true).count == 6)
  }

  @Test func aKeyWatchesOnlyTheVariablesThatCanHoldIt() {
    let keys = CatalogKeys(namespace: "a", key: "x/y//z", isPrefix: false).watchKeys
    #expect(keys == ["consul/kv", "consul/kv/x", "consul/kv/x/y"].map { .variable(VariableKey("a", $0)) })
  }
}
