import Net
import Testing

@testable import Networking

@Suite struct PortHookTests {
  @Test func findsTheAddressesThatTheNodeHasLost() {
    let assigned = ["10.0.0.2", "10.0.0.2", "10.9.0.1", "127.0.0.1", "0.0.0.0", ""]
    let present = ["10.0.0.22", "10.9.0.1"].compactMap { IPAddress($0) }

    #expect(PortHook.lostAddresses(among: assigned, nodeAddress: "10.0.0.22") { present } == ["10.0.0.2"])
    #expect(PortHook.lostAddresses(among: assigned, nodeAddress: "10.0.0.22") { nil } == [])
  }

  @Test func takesTheNodesOwnAddressAsPresent() {
    #expect(PortHook.lostAddresses(among: ["10.0.0.2"], nodeAddress: "10.0.0.2") { [] } == [])
  }
}
