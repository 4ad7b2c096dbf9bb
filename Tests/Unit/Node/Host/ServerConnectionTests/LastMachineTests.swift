import Log
import Model
import ServerConnection
import Storage
import TestKit
import Testing

struct LastMachineTests {
  @Test func onlyAnotherBootAtAnotherAddressMayBeACopy() async throws {
    func node(instance: String, address: String) -> Node {
      var node = Node()
      node.httpAddr = "127.0.0.1:4646"
      node.attributes = [Node.instanceAttribute: instance, "unique.network.ip-address": address]
      return node
    }
    let folder = try TemporaryFolder()
    defer { withExtendedLifetime(folder) {} }
    let store = try ClientStore(owning: try ClientDatabase(opening: folder.path + "/state.db"))
    let copy = node(instance: "copy", address: "192.0.2.2")
    #expect(await !LastMachine.differs(from: copy, in: store), "nothing is known yet")

    await LastMachine.remember(node(instance: "first boot", address: "192.0.2.1"), in: store, log: .silent)
    #expect(await LastMachine.differs(from: copy, in: store))
    #expect(await !LastMachine.differs(from: node(instance: "second boot", address: "192.0.2.1"), in: store))
  }
}
