import Codec
import ProxyConfig
import TestKit
import Testing

@Suite(.serialized) struct ProxyIdentityTests {
  @Test func aCallerWithoutAGoodCertificateIsRefusedAndTheLogSaysWhy() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      _ = try Socket.connected(to: callee.inbound)
      let cases = [
        (try mesh.certificate("web", ca: "other"), "reason=unknown_ca", "CA is unknown"),
        (try mesh.certificate("web", days: 0), "reason=expired_certificate", "Certificate is expired"),
        (try mesh.certificate("web", domain: "other.consul"), "trust domain other.consul", "Certificate is bad"),
      ]
      for (certificate, reason, alert) in cases {
        let caller = try mesh.caller(at: [callee.inbound]) { $0.certificates["web"] = certificate }
        #expect(try caller.connect().text() == "")
        try callee.expectLog(reason)
        try caller.expectLog(alert)
      }
      for options in ["-k https:", "-k --tls-max 1.2 https:", "http:"] {
        try mesh.shell("curl -s \(options)//\(callee.inbound.text)/")
      }
      let expected = ["unknown_ca": 1, "expired_certificate": 1, "invalid_certificate": 1, "no_certificate": 3]
      try? blockUntil("all are counted") { callee.counts("inbound").refusals.values.reduce(0, +) >= 6 }
      #expect(callee.counts("inbound").refusals == expected, "\(callee.log)")
      #expect(!program.isReady())
    }
  }

  @Test func aCallerSendsNothingToAnotherService() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let caller = try mesh.caller(at: [try mesh.callee("other", of: program).inbound])
      let client = try caller.connect()
      client.send("secret")
      #expect(try client.text() == "")
      try caller.expectLog("its certificate is for the service")
      if program.isReady() { #expect(try program.accept().text() == "") }
    }
  }

  @Test(arguments: ["-tls1_2", "-tls1_3"]) func anotherImplementationIsServed(version: String) throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      _ = try mesh.certificate("web")
      let output = try mesh.shell(
        "printf hello | openssl s_client \(version) -cert web.pem -key web.key -CAfile ca.pem -connect \(callee.inbound.text)"
      )
      #expect(output.contains("Verify return code: 0"))
      #expect(try program.accept().text() == "hello", "\(callee.log)")
    }
  }

  @Test func aChangedIntentionEndsOpenConnectionsAndResumedOnes() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      let (web, cron) = (try mesh.caller(at: [callee.inbound]), try mesh.caller("cron", at: [callee.inbound]))
      let (denied, allowed) = (try call(web, program), try call(cron, program))
      try callee.change {
        $0.inbound?.services[0].intentions.rules = [
          MeshRule(namespace: "default", source: "cron", allows: true),
          MeshRule(namespace: "*", source: "*", allows: false),
        ]
      }
      #expect(try denied.client.text() == "")
      #expect(try web.connect().text() == "")
      try callee.expectLog("denies web => api")
      try web.expectLog("an intention denies the connection")
      allowed.client.send("on")
      #expect(try allowed.server.text(2) == "on")

      try callee.change { $0.inbound?.services[0].intentions = MeshIntentions() }
      try callee.expectLog("no intention allows cron => api")
      try callee.change { $0.inbound?.services[0].intentions.allowsByDefault = true }
      try call(web, program)
    }
  }

  @Test func aNewCAAndNewCertificatesDropNoConnection() throws {
    try Mesh.run { mesh in
      let program = try Socket.bound()
      let callee = try mesh.callee(of: program)
      let (caller, stale) = (try mesh.caller(at: [callee.inbound]), try mesh.caller(at: [callee.inbound]))
      let (client, server) = try call(caller, program)
      try call(stale, program)
      for proxy in [caller, callee, stale] {
        try proxy.change { $0.roots.certificates.append(try mesh.authority("next")) }
      }
      for proxy in [callee, caller] {
        try proxy.change { $0.certificates[$0.service] = try mesh.certificate($0.service, ca: "next") }
        try call(caller, program)
        try call(stale, program)
      }
      try callee.change { $0.roots.certificates.removeFirst() }
      try call(caller, program)
      #expect(try stale.connect().text() == "")
      try callee.expectLog("reason=unknown_ca")
      client.send("still")
      #expect(try server.text(5) == "still")
    }
  }
}
