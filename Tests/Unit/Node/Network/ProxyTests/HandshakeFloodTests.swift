import Codec
import Glibc
import ProxyConfig
import TestKit
import Testing

@Suite struct ProxyHandshakeFloodTests {
  @Test func stalledHandshakesAreBoundedAndACallerGetsThrough() throws {
    var limit = rlimit()
    getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    limit.rlim_cur = limit.rlim_max
    setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      try callee.change { $0.handshakeTimeout.count = 600_000_000_000 }
      let caller = try mesh.caller(at: [callee.inbound])
      let (client, server) = try call(caller, program)
      let port = UInt16(callee.inbound.port)
      let large = try StalledHandshake(port: port, bytes: 100_000)
      try blockUntil("the large one is closed") { large.isClosed }
      for (count, bytes, left) in [(1100, 100, 1024), (200, 60_000, 140)] {
        let stalled = try (0..<count).map { _ in try StalledHandshake(port: port, bytes: bytes) }
        try blockUntil("\(left) at most are left") { stalled.count { !$0.isClosed } <= left }
        try call(caller, program)
        #expect(stalled.contains { !$0.isClosed })
      }
      client.send("still")
      #expect(try server.text(5) == "still")
    }
  }
}
