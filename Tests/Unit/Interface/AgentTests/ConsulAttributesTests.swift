import Codec
import Testing

@testable import ConsulAPI

@Suite struct ConsulAttributesTests {
  private func attributes(_ listeners: [String], cluster: String = "default") -> [String: String] {
    ConsulAgentInfo(["DebugConfig": ["DNSAddrs": .array(listeners.map(JSONValue.string))]])
      .attributes(cluster: cluster, hostAddress: "10.0.0.1")
  }

  @Test func theAddressOfDNSIsOneThatTasksReach() {
    let name = "unique.consul.dns.addr"
    #expect(attributes(["tcp://127.0.0.1:8600", "tcp://172.17.0.1:8600"])[name] == "172.17.0.1")
    #expect(attributes(["udp://0.0.0.0:8600"])[name] == "10.0.0.1")
    #expect(attributes(["udp://[::]:8600"], cluster: "east")["unique.consul.east.dns.addr"] == "10.0.0.1")
    #expect(attributes(["udp://127.0.0.1:8600", "udp://[::1]:8600", "", "unix:///x"])[name] == nil)
  }

  @Test(arguments: [
    (8502, 8503, false, "8502"), (8502, 8503, true, "8503"), (-1, 8503, false, "8503"), (8502, -1, true, "8502"),
    (-1, -1, false, "-1"),
  ])
  func theGRPCPortSpeaksWhatProxiesSpeak(plain: Int, secure: Int, usesTLS: Bool, expected: String) {
    let info = ConsulAgentInfo(["DebugConfig": ["GRPCPort": .int(Int64(plain)), "GRPCTLSPort": .int(Int64(secure))]])
    #expect(info.attributes(cluster: "default", proxiesUseTLS: usesTLS)["consul.grpc"] == expected)
  }
}
