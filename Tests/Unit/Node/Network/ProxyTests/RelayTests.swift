import CNet
import Codec
import Glibc
import Linux
import Net
import ProxyConfig
import TestKit
import Testing

@Suite(.serialized) struct ProxyRelayTests {
  @Test func eachDirectionEndsByItself() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      let caller = try mesh.caller(at: [callee.inbound])
      for clientEndsFirst in [true, false] {
        let (client, server) = try call(caller, program)
        let (first, second) = clientEndsFirst ? (client, server) : (server, client)
        first.send("last")
        first.finish()
        #expect(try second.text() == "last")
        second.send("answer")
        second.finish()
        #expect(try first.text() == "answer")
      }
      for counts in [{ callee.counts("inbound") }, { caller.counts("upstream") }] {
        try blockUntil("both have ended") { counts().connections == 2 && counts().active == 0 }
        #expect(counts().receivedBytes == 18 && counts().sentBytes == 18 && counts().retries == 0)
      }
      try caller.change { _ in }
      let page = try mesh.shell("curl -s http://\(try #require(caller.configuration.metrics).text)/metrics")
      #expect(page.contains("serai_proxy_connections_total{direction=\"upstream\",service=\"api\"} 2\n"))
    }
  }

  @Test func aResetArrivesAsOneAfterTheBytesBeforeIt() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let caller = try mesh.caller(at: [try mesh.callee(of: program).inbound])
      for clientFails in [true, false] {
        let (client, server) = try call(caller, program)
        let (failing, other) = clientFails ? (client, server) : (server, client)
        failing.send("half")
        failing.reset()
        #expect(try other.text(4) == "half")
        #expect(other.isReset)
      }
    }
  }

  @Test(arguments: [true, false]) func aProxyThatDiesLeavesNoOrderlyEnd(isCallers: Bool) throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      let caller = try mesh.caller(at: [callee.inbound])
      let (client, server) = try call(caller, program)

      let dying = isCallers ? caller : callee
      kill(dying.pid, SIGKILL)
      #expect(try dying.exitCode() == nil)
      #expect(client.isReset)
      #expect(server.isReset)
    }
  }

  @Test func aPortOpensWithItsFirstInstanceAndThenResetsCallsThatFindNone() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      let caller = try mesh.caller(at: []) { $0.upstreams[0].opensWithInstance = true }
      #expect(throws: SystemError.self) { try caller.connect() }

      // The listeners of one change open in any order, so a second change shows that the first is complete.
      try caller.change { $0.upstreams[0].instances = [callee.inbound] }
      try caller.change { _ in }
      try call(caller, program)

      try caller.change { configuration in
        configuration.upstreams[0].instances = []
        configuration.upstreams[0].connectTimeout = .milliseconds(500)
      }
      #expect(try caller.connect().isReset)
    }
  }

  @Test func aNameMayHaveAnUnderscore() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let name = "db.my_team.private"
      try call(mesh.caller(of: name, at: [try mesh.callee(name, of: program).inbound]), program)
    }
  }

  @Test func aSlowReaderHoldsTheWriterBackAndLosesNothing() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let caller = try mesh.caller(at: [try mesh.callee(of: program).inbound])
      let (client, server) = try call(caller, program)
      // Its length is a prime, so that a lost or repeated piece shows.
      let pattern = (0..<65521).map { UInt8(truncatingIfNeeded: $0 ^ $0 >> 8) }
      var sent = 0
      // Six socket buffers hold far less than the limit. A wait that ends too early only weakens the test.
      while sent < 256 << 20, client.isReady(POLLOUT, milliseconds: 300) {
        let rest = Array(pattern[(sent % pattern.count)...])
        sent += max(serai_net_send(client.number, rest, rest.count), 0)
      }
      #expect(sent < 128 << 20)
      client.finish()
      for start in stride(from: 0, to: sent, by: pattern.count) {
        let piece = try server.bytes(pattern.count)
        try #require(piece.count == min(pattern.count, sent - start) && memcmp(piece, pattern, piece.count) == 0)
      }
      #expect(try server.text() == "")
    }
  }

  @Test func instancesTakeTurnsAndThoseThatCannotServeArePassedOver() throws {
    try Mesh.run { mesh in
      let programs = [try Socket.bound(), try Socket.bound()]
      let (absent, stopping) = (try Socket.bound(listening: false), try Socket.bound())
      let callees = try (programs + [absent, stopping]).map { try mesh.callee(of: $0) }
      try callees[3].change { $0.isLeaving = true }
      let caller = try mesh.caller(at: callees.map(\.inbound) + [try mesh.freeAddress()])
      var served: [Int] = []
      for _ in 0..<6 {
        let client = try caller.connect()
        client.send("once")
        try blockUntil("a program is called") { programs.contains { $0.isReady() } }
        served.append(programs[0].isReady() ? 0 : 1)
        #expect(try programs[served[served.count - 1]].accept().text(4) == "once")
      }
      #expect(served == [0, 1, 0, 1, 0, 1] || served == [1, 0, 1, 0, 1, 0])
      #expect(!stopping.isReady())
      try callees[2].expectLog("ECONNREFUSED")
    }
  }

  @Test func aCallerWaitsForAnInstanceButNotForEver() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound(listening: false)
      let callee = try mesh.callee(of: program)
      let caller = try mesh.caller(at: [])
      let client = try caller.connect()
      client.send("early")
      try caller.change { $0.upstreams[0].instances = [callee.inbound] }
      try callee.expectLog("ECONNREFUSED")
      try program.listen()
      #expect(try program.accept().text(5) == "early")

      let silent = try Socket.bound()
      try caller.change {
        ($0.upstreams[0].instances, $0.upstreams[0].connectTimeout) = ([silent.address], .milliseconds(100))
      }
      #expect(try caller.connect().text() == "")
      try caller.expectLog("did not answer in time")
    }
  }

  @Test func aStopLetsOpenConnectionsFinish() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      let (client, server) = try call(mesh.caller(at: [callee.inbound]), program)
      kill(callee.pid, SIGTERM)
      try callee.expectLog("draining")
      #expect(throws: SystemError.self) { try Socket.connected(to: callee.inbound) }
      server.send("late")
      server.finish()
      #expect(try client.text() == "late")
      client.finish()
      #expect(try callee.exitCode() == 0)
    }
  }

  @Test func aBadConfigurationChangesNothing() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let caller = try mesh.caller(at: [try mesh.callee(of: program).inbound])
      try caller.write(Array("{".utf8))
      try caller.expectLog("failed to apply")
      var broken = caller.configuration
      broken.certificates["web"]?.privateKey = "none"
      broken.upstreams[0].instances = []
      try caller.write(JSON.encode(broken))
      try caller.expectLog("read the certificate and its key")
      try call(caller, program)

      let second = try mesh.start("web", waits: false) { $0.metrics = program.address }
      #expect(try second.exitCode() == 1)
      #expect(second.log.contains("EADDRINUSE"))
    }
  }

  @Test func aTerminatingGatewayStandsInForEachOfItsServices() throws {
    try Mesh.run { mesh in
      let (first, second) = (try Socket.bound(), try Socket.bound())
      // A service outside the mesh that expects TLS: an ingress listener that serves it.
      let outside = try mesh.caller("outside", at: [try mesh.callee(of: second).inbound]) {
        $0.upstreams[0].servesTLS = true
      }
      let gateway = try mesh.start("gateway") {
        var secure = mesh.service("db.eu", at: outside.configuration.upstreams[0].address)
        secure.tls = ProxyTargetTLS()
        secure.tls?.caFile = mesh.folder + "/ca.pem"
        secure.tls?.serverName = "outside.example"
        $0.inbound = ProxyInbound()
        $0.inbound?.address = try mesh.freeAddress()
        $0.inbound?.services = [mesh.service("db", at: first.address), secure]
        for name in ["db", "db.eu"] { $0.certificates[name] = try mesh.certificate(name) }
      }
      let callers = try ["db", "db.eu", "cache"].map { try mesh.caller(of: $0, at: [gateway.inbound]) }
      for _ in 0..<2 {
        try call(callers[0], first)
        try call(callers[1], second)
      }
      #expect(try callers[2].connect().text() == "")
      try gateway.expectLog("reason=unknown_service")
      try gateway.change { $0.inbound?.services[1].tls?.serverName = "other.example" }
      let waiting = try callers[1].connect()
      try gateway.expectLog("its certificate is not for other.example")
      #expect(!waiting.isReady())
    }
  }

  @Test func anUpstreamListensOnAUnixSocketAndKeepsToItsLimit() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let caller = try mesh.caller(at: [try mesh.callee(of: program).inbound]) {
        $0.upstreams.append($0.upstreams[0])
        $0.upstreams[0].maxConnections = 1
        ($0.upstreams[1].socketPath, $0.upstreams[1].socketMode) = (mesh.folder + "/api.sock", 0o660)
      }
      let open = try call(caller, program)
      #expect(try caller.connect().text() == "")
      try caller.expectLog("reason=limit")
      withExtendedLifetime(open) {}

      #expect(try FileStatus.of(mesh.folder + "/api.sock").permissions == 0o660)
      let client = Socket(socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0))
      var address = try SocketAddress(path: mesh.folder + "/api.sock").native
      try #require(serai_net_connect(client.number, &address) == 0)
      client.send("unix")
      #expect(try program.accept().text(4) == "unix")
    }
  }

  @Test func onlyAnExposedPathIsReachedWithoutACertificate() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      var exposure = ProxyExposure()
      (exposure.address, exposure.target, exposure.paths) = (try mesh.freeAddress(), program.address, ["/health"])
      let proxy = try mesh.start("api") { $0.exposed = [exposure] }
      let refused = try Socket.connected(to: exposure.address)
      refused.send("GET /admin HTTP/1.1\r\n\r\n")
      #expect(try refused.text().hasPrefix("HTTP/1.1 404 "))
      try proxy.expectLog("/admin is not exposed")

      let client = try Socket.connected(to: exposure.address)
      client.send("GET /health HTTP/1.1\r\n\r\nGET /admin HTTP/1.1\r\n\r\n")
      client.finish()
      let server = try program.accept()
      #expect(try server.text() == "GET /health HTTP/1.1\r\nConnection: close\r\n\r\n")
      server.send("fine")
      #expect(try client.text(4) == "fine")
    }
  }
}
