import Async
import Linux
import TLS
import TestKit
import Testing

@testable import HTTP

/// Which peers the server and the client refuse.
@Suite(.timeLimit(.minutes(5))) struct HTTPSecurityTests {
  private static func subject(_ name: String) -> CertificateSubject {
    var subject = CertificateSubject(commonName: name, days: 2, now: Int(Clock.realtimeNanoseconds / 1_000_000_000))
    subject.addresses = [[127, 0, 0, 1]]
    return subject
  }

  @Test func aClientCertificateMustBeIssuedForClients() async throws {
    let folder = try TemporaryFolder()
    let authority = try CertificateAndKey.authority(Self.subject("ca"))
    let own = try authority.issue(Self.subject("server"), isServer: true, isClient: false)
    var configuration = HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)])
    configuration.security = HTTPServerSecurity(
      certificate: try ServedCertificate(certificate: own.certificate, key: own.key),
      clientAuthority: authority.certificate)
    let server = try HTTPServer(configuration: configuration) { _ in HTTPResponse(bytes: []) }
    guard case .tcp(_, let port)? = try server.start().first else { throw HTTPClientError(.other, "no port") }
    var tls = HTTPClientConfiguration.TLS()
    (tls.caFile, tls.certificateFile, tls.keyFile) = (
      folder.path + "/ca.pem", folder.path + "/cert.pem", folder.path + "/key.pem"
    )
    try Files.replace(folder.path + "/ca.pem", with: authority.certificate)
    for isClient in [true, false] {
      let shown = try authority.issue(Self.subject("caller"), isServer: !isClient, isClient: isClient)
      try Files.replace(folder.path + "/cert.pem", with: shown.certificate)
      try Files.replace(folder.path + "/key.pem", with: shown.key)
      let response = try? await HTTPClient().request(HTTPClientRequest(url: "https://127.0.0.1:\(port)/"), tls: tls)
      #expect((response?.status == .ok) == isClient)
    }
    await server.stop()
  }

  @Test func anAgentIsAskedOverTLSWithoutLibcurlOnlyIfItIsTrusted() async throws {
    let folder = try TemporaryFolder()
    let authority = try CertificateAndKey.authority(Self.subject("ca"))
    let own = try authority.issue(Self.subject("agent"), isServer: true, isClient: true)
    var configuration = HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)])
    configuration.security = HTTPServerSecurity(
      certificate: try ServedCertificate(certificate: own.certificate, key: own.key),
      clientAuthority: authority.certificate)
    let server = try HTTPServer(configuration: configuration) { HTTPResponse(bytes: $0.body) }
    guard case .tcp(_, let port)? = try server.start().first else { throw HTTPClientError(.other, "no port") }

    try Files.replace(folder.path + "/ca.pem", with: authority.certificate)
    try Files.replace(folder.path + "/other.pem", with: try CertificateAndKey.authority(Self.subject("x")).certificate)
    try Files.replace(folder.path + "/own.pem", with: own.certificate + own.key)
    let body: [UInt8] = (0..<200_000).map { UInt8($0 % 251) }
    let request = HTTPClientRequest(method: .put, url: "https://127.0.0.1:\(port)/", body: body)
    func echo(trusting file: String, name: String? = nil) async throws -> [UInt8]? {
      var caller = HTTPClientConfiguration()
      caller.isForAgent = true
      caller.tls.caFile = "\(folder.path)/\(file)"
      caller.tls.certificateFile = folder.path + "/own.pem"
      caller.tls.serverName = name
      try #require(DirectExchange.canDo(request, caller))
      return try await BlockingPool.shared.run { [caller] in
        var received: [UInt8] = []
        let head = try DirectExchange.perform(request, caller, head: { _ in }, chunk: { received += $0 })
        return head == nil ? nil : received
      }
    }

    #expect(try await echo(trusting: "ca.pem") == body)
    #expect(try await echo(trusting: "other.pem") == nil)
    #expect(try await echo(trusting: "ca.pem", name: "another.invalid") == nil)
    await server.stop()
  }

  @Test func theCAOfClientsIsReplacedWhileTheServerRuns() async throws {
    let folder = try TemporaryFolder()
    let authorities: [CertificateAndKey] = try ["old", "new"].map { try .authority(Self.subject($0)) }
    let own = try authorities[0].issue(Self.subject("server"), isServer: true, isClient: false)
    var security = HTTPServerSecurity(
      certificate: try ServedCertificate(certificate: own.certificate, key: own.key),
      clientAuthority: authorities[0].certificate)
    var configuration = HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)])
    configuration.security = security
    let server = try HTTPServer(configuration: configuration) { .text($0.clientCertificate?.commonName ?? "nobody") }
    guard case .tcp(_, let port)? = try server.start().first else { throw HTTPClientError(.other, "no port") }
    var callers: [HTTPClientConfiguration] = Array(repeating: HTTPClientConfiguration(), count: 3)
    for index in 0..<3 { (callers[index].tls.skipVerify, callers[index].keepsConnections) = (true, false) }
    for (index, name) in ["old", "new"].enumerated() {
      let shown = try authorities[index].issue(Self.subject("of-\(name)"), isServer: false, isClient: true)
      try Files.replace("\(folder.path)/\(name).pem", with: shown.certificate + shown.key)
      callers[index].tls.certificateFile = "\(folder.path)/\(name).pem"
    }
    let both: [UInt8] = authorities.flatMap(\.certificate)
    let steps: [([UInt8]?, [String])] = [
      (authorities[0].certificate, ["of-old"]), (both, ["of-old", "of-new"]), (authorities[1].certificate, ["of-new"]),
      (nil, ["nobody", "nobody", "nobody"]), (authorities[0].certificate, ["of-old"]),
    ]
    for (trusted, expected) in steps {
      security.clientAuthority = trusted
      try server.replaceSecurity(security)
      let admitted: [String] = callers.compactMap {
        try? HTTPClient.perform(HTTPClientRequest(url: "https://127.0.0.1:\(port)/"), configuration: $0)
      }.map { String(decoding: $0.body.filter { $0 != 10 }, as: UTF8.self) }
      #expect(admitted == expected)
    }
    await server.stop()
  }

  /// A caller that is killed sends neither a WebSocket's nor TLS's goodbye.
  /// A server with TLS that echoes messages, and a WebSocket to it.
  private func echoOverTLS(onEnd: @escaping @Sendable () -> Void = {}) async throws -> (HTTPServer, WebSocket) {
    let own = try CertificateAndKey.authority(Self.subject("ca")).issue(
      Self.subject("server"), isServer: true, isClient: false)
    var configuration = HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)])
    configuration.security = HTTPServerSecurity(
      certificate: try ServedCertificate(certificate: own.certificate, key: own.key), clientAuthority: nil)
    let server = try HTTPServer(configuration: configuration) { request in
      WebSocket.upgrade(request) { socket in
        while let message = try? await socket.receive() { try? await socket.send(message) }
        onEnd()
      }
    }
    guard case .tcp(_, let port)? = try server.start().first else { throw HTTPClientError(.other, "no port") }

    var client = HTTPClientConfiguration()
    client.tls.skipVerify = true
    let socket = try await WebSocket.connect(HTTPClientRequest(url: "wss://127.0.0.1:\(port)/"), configuration: client)
    try await socket.send(.text("here"))
    #expect(try await socket.receive() == .text("here"))
    return (server, socket)
  }

  @Test func aWebSocketOverTLSEndsWhenItsCallerVanishes() async throws {
    let hasEnded = Locked(false)
    let (server, socket) = try await echoOverTLS { hasEnded.withLock { $0 = true } }
    socket.socket.finishWriting()
    try await until("the session ends") { hasEnded.withLock { $0 } }
    try await until("the connection is closed") { server.connectionCount == 0 }
    await socket.close()
    await server.stop()
  }

  @Test func aWebSocketOverTLSEndsWhenItsServerStops() async throws {
    let (server, socket) = try await echoOverTLS()
    await server.stop()
    #expect((try? await socket.receive()) == nil)
    await socket.close()
  }

  @Test func aWebSocketOverTLSFillsItsRecords() async throws {
    let (server, socket) = try await echoOverTLS()
    let message = WebSocketMessage.binary(Array(repeating: 7, count: 1 << 20))
    let expected = WebSocketEncoder(side: .server).encode(message, mask: 0)
    try await socket.send(message)

    // A read returns one record, which holds up to 16 KiB.
    var received: [UInt8] = []
    var records = 0
    while received.count < expected.count {
      let record = try await socket.socket.read()
      try #require(!record.isEmpty)
      received += record
      records += 1
    }
    let isIntact = received == expected
    #expect(isIntact)
    #expect(records < 200)

    await socket.close()
    await server.stop()
  }

  @Test(
    arguments: [
      (nil, true), ("http://agent:4646", true), ("https://AGENT:4646", true), ("http://agent:8080", false),
      ("http://agent:4646.example", false), ("https://example.org", false), ("null", false), ("", false),
    ] as [(String?, Bool)])
  func aWebSocketIsOpenedOnlyFromTheSameOrigin(_ origin: String?, _ isAccepted: Bool) throws {
    var headers: HTTPHeaders = [
      "Host": "agent:4646", "Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13",
      "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
    ]
    if let origin { headers.append("Origin", origin) }
    let request = HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/exec"), headers: headers)
    #expect(WebSocket.upgrade(request) { _ in }.status == (isAccepted ? .switchingProtocols : .forbidden))
  }
}
