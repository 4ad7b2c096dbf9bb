import Net
import Testing

@testable import Services

/// Why a check does not reach its task.
@Suite struct ListenerFaultTests {
  private func listener(_ address: String, _ port: Int, _ transport: Listener.Transport = .tcp) throws -> Listener {
    Listener(transport: transport, address: try #require(IPAddress(address)), port: port)
  }

  private func cause(_ tasks: [Listener]..., change: (inout CheckTarget) -> Void = { _ in }) throws -> String? {
    var target = CheckTarget(address: try #require(IPAddress("10.0.0.1")), port: 80, label: "http")
    change(&target)
    return ListenerFault.find(among: tasks.map { (target, $0) })?.description
  }

  @Test func aTaskThatTheCheckReachesHasNoFault() throws {
    for address in ["0.0.0.0", "::", "10.0.0.1"] {
      #expect(try cause([], [listener(address, 80)]) == nil)
    }
    #expect(try cause() == nil)
  }

  @Test func eachMistakeIsNamed() throws {
    let elsewhere = [try listener("0.0.0.0", 8123)]
    let wrongPort = "the task listens on 0.0.0.0:8123, but the check asks port 80: "
    #expect(try cause([], elsewhere) == wrongPort + "listen on $NOMAD_PORT_http")
    #expect(try cause(elsewhere) { $0.to = 8123 } == wrongPort + "`to` has no effect in the host's network")
    #expect(try cause(elsewhere) { $0.isHostNetwork = false }?.hasPrefix(wrongPort + "set the port's `to`") == true)
    #expect(
      try cause(elsewhere, [listener("::1", 80)])?.hasPrefix("the task listens only on [::1]:80 (loopback)") == true)
    #expect(try cause([listener("0.0.0.0", 80, .udp)])?.contains("only with UDP") == true)
    #expect(try cause([listener("0.0.0.0", 80)]) { $0.isPublished = false }?.contains("does not publish") == true)
    #expect(try cause([]) == "the task listens on no TCP port, and the check asks port 80")
  }

  @Test func theKernelsTableIsRead() throws {
    let rest = "00000000:00000000 00:00000000 00000000 0 0"
    let table = """
        sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
         0: 0100007F:1FBB 00000000:0000 0A \(rest) 71 1
         1: 0100007F:1FBB 0100007F:9000 01 \(rest) 72 1
         2: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A \(rest) 73 1
         3: 01:FFFFF 0:0 0A \(rest) 74 1
         4: 0100
      """
    let found = Listener.parse(Array(table.utf8), .tcp)
    #expect(try found.map(\.listener) == [listener("127.0.0.1", 8123), listener("::1", 80)])
    #expect(found.map(\.inode) == [71, 73])
  }
}
