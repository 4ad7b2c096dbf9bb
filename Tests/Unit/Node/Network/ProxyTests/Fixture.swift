import CNet
import Codec
import Glibc
import Linux
import Net
import ProxyConfig
import TestKit
import Testing

/// A blocking TCP socket on loopback, whose calls time out.
final class Socket {
  let number: Int32

  init(_ number: Int32 = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)) {
    self.number = number
    var limit = timeval(tv_sec: 60, tv_usec: 0)
    setsockopt(number, SOL_SOCKET, SO_RCVTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
  }

  deinit { close(number) }

  /// Holds a port, which refuses connections unless it listens. A proxy can listen on it as well.
  static func bound(listening: Bool = true) throws -> Socket {
    let socket = Socket()
    var address = try #require(SocketAddress(host: "127.0.0.1", port: 0)).native
    try #require(serai_net_set_option(socket.number, SOL_SOCKET, SO_REUSEADDR, 1) == 0)
    try #require(serai_net_bind(socket.number, &address) == 0)
    if listening { try socket.listen() }
    return socket
  }

  static func connected(to target: MeshAddress) throws -> Socket {
    let socket = Socket()
    var address = try #require(SocketAddress(host: target.host, port: UInt16(target.port))).native
    let code = serai_net_connect(socket.number, &address)
    if code != 0 { throw SystemError("connect", target.text, Errno(rawValue: -code)) }
    return socket
  }

  var address: MeshAddress {
    var address = serai_net_address()
    serai_net_socket_name(number, &address)
    return MeshAddress("127.0.0.1", Int(serai_net_address_port(&address)))
  }

  func listen() throws { try #require(Glibc.listen(number, 64) == 0) }

  func accept() throws -> Socket {
    let accepted = accept4(number, nil, nil, Int32(SOCK_CLOEXEC.rawValue))
    try #require(accepted >= 0, "nobody has connected")
    return Socket(accepted)
  }

  func isReady(_ events: Int32 = POLLIN, milliseconds: Int32 = 0) -> Bool {
    var entry = pollfd(fd: number, events: Int16(events), revents: 0)
    return Glibc.poll(&entry, 1, milliseconds) > 0
  }

  func send(_ text: String) {
    #expect(Glibc.send(number, text, text.utf8.count, Int32(MSG_NOSIGNAL)) == text.utf8.count)
  }

  func finish() { shutdown(number, Int32(SHUT_WR)) }

  /// Ends the connection with a reset. The descriptor stays open.
  func reset() {
    var nowhere = sockaddr()
    #expect(connect(number, &nowhere, socklen_t(MemoryLayout<sockaddr>.size)) == 0)
  }

  /// Whether the next thing to read is a reset, and neither a byte nor an orderly end.
  var isReset: Bool {
    var byte: UInt8 = 0
    return recv(number, &byte, 1, 0) < 0 && errno == ECONNRESET
  }

  /// Fewer bytes only at the end of the stream.
  func bytes(_ count: Int) throws -> [UInt8] {
    var bytes = [UInt8](repeating: 0, count: count)
    let received = recv(number, &bytes, count, Int32(MSG_WAITALL))
    let code = errno
    try #require(received >= 0 || code == ECONNRESET, "recv: \(Errno(rawValue: code))")
    return Array(bytes.prefix(max(received, 0)))
  }

  func text(_ count: Int = 65536) throws -> String { String(decoding: try bytes(count), as: UTF8.self) }
}

/// A running `serai-proxy`.
final class RunningProxy {
  let folder: String
  var configuration: ProxyConfiguration
  fileprivate(set) var pid: Int32 = 0

  fileprivate init(_ configuration: ProxyConfiguration, in folder: String) throws {
    (self.configuration, self.folder) = (configuration, folder)
    try Files.makeDirectories(folder + "/secrets", permissions: 0o700)
    try write(JSON.encode(configuration))
    let program = try Programs.path("serai-proxy")
    let log = try FileDescriptor.open(folder + "/log", [.writeOnly, .create], permissions: 0o600)
    var request = SpawnRequest(path: program, arguments: [program, folder + "/secrets/proxy.json"], environment: [])
    request.streams = [nil, log.number, log.number]
    pid = try request.start()
    _ = consume log
  }

  var log: String { (try? Files.readText(folder + "/log")) ?? "" }
  var inbound: MeshAddress { configuration.inbound?.address ?? MeshAddress() }

  func counts(_ direction: String) -> RouteCounts {
    let report = try? JSON.decode(ProxyReport.self, from: Files.read(folder + "/secrets/" + ProxyReport.fileName))
    return report?.routes.first { $0.direction == direction } ?? RouteCounts()
  }

  func write(_ bytes: [UInt8]) throws {
    try FileDescriptor.open(folder + "/secrets/new", [.writeOnly, .create, .truncate], permissions: 0o600).writeAll(
      bytes)
    try #require(rename(folder + "/secrets/new", folder + "/secrets/proxy.json") == 0)
  }

  /// Returns when the proxy has the new configuration, which shows by a new address for its metrics.
  func change(_ edit: (inout ProxyConfiguration) throws -> Void) throws {
    let port = try Socket.bound(listening: false)
    try edit(&configuration)
    configuration.metrics = port.address
    try write(JSON.encode(configuration))
    try blockUntil("the proxy has reloaded") { (try? Socket.connected(to: port.address)) != nil }
  }

  func connect() throws -> Socket { try Socket.connected(to: configuration.upstreams[0].address) }

  func expectLog(_ part: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
    try? blockUntil("the log has \(part)", sourceLocation: sourceLocation) { log.contains(part) }
    try #require(log.contains(part), "\(log)", sourceLocation: sourceLocation)
  }

  func exitCode() throws -> Int32? {
    var status: Int32 = 0
    try blockUntil("the proxy has ended") { waitpid(pid, &status, WNOHANG) == pid }
    pid = 0
    return WaitStatus(rawValue: status).exitCode
  }
}

/// Proxies on loopback, with certificates that OpenSSL makes.
final class Mesh {
  let folder: String
  private var proxies: [RunningProxy] = []
  private var ports: [Socket] = []

  init() throws {
    folder = try TemporaryFolder.makePath("proxy")
  }

  static func run(_ body: (Mesh) throws -> Void) throws {
    let mesh = try Mesh()
    defer {
      for proxy in mesh.proxies where proxy.pid > 0 {
        var status: Int32 = 0
        #expect(waitpid(proxy.pid, &status, WNOHANG) == 0, "a proxy has ended: \(proxy.log)")
        kill(proxy.pid, SIGKILL)
        waitpid(proxy.pid, nil, 0)
      }
      try? Files.removeTree(mesh.folder)
    }
    try body(mesh)
  }

  @discardableResult func shell(_ script: String) throws -> String {
    let request = SpawnRequest(
      path: "/bin/sh", arguments: ["sh", "-c", "cd \(folder); exec 2>&1; \(script)"],
      environment: ["PATH=/usr/bin:/bin"])
    return String(decoding: try request.run(timeout: .seconds(60)).output, as: UTF8.self)
  }

  private static let newKey = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"

  func authority(_ name: String = "ca") throws -> String {
    if !Files.exists("\(folder)/\(name).pem") {
      try shell("openssl req -x509 \(Self.newKey) -subj /CN=\(name) -keyout \(name).key -out \(name).pem")
    }
    return try Files.readText("\(folder)/\(name).pem")
  }

  /// It is also in the files `<service>.pem` and `<service>.key`.
  /// - Parameter days: 0 for one that has expired. Newer versions of OpenSSL refuse a negative number.
  func certificate(
    _ service: String, ca: String = "ca", days: Int = 1, domain: String = "test.consul"
  ) throws -> MeshCertificate {
    _ = try authority(ca)
    try shell(
      """
      openssl req \(Self.newKey) -subj /CN=\(service) -keyout \(service).key \
        -addext subjectAltName=DNS:\(service).example,URI:spiffe://\(domain)/ns/default/dc/dc1/svc/\(service) \
      | openssl x509 -req -copy_extensions copy -days \(days) -CA \(ca).pem -CAkey \(ca).key -out \(service).pem
      """)
    if days == 0 {
      let expiry = Clock.realtimeNanoseconds + 1_100_000_000
      try blockUntil("the certificate's only second is over") { Clock.realtimeNanoseconds > expiry }
    }
    var result = MeshCertificate()
    result.certificate = try Files.readText("\(folder)/\(service).pem")
    result.privateKey = try Files.readText("\(folder)/\(service).key")
    return result
  }

  func freeAddress() throws -> MeshAddress {
    ports.append(try Socket.bound(listening: false))
    return ports[ports.count - 1].address
  }

  func start(
    _ service: String, waits: Bool = true, _ edit: (inout ProxyConfiguration) throws -> Void
  ) throws -> RunningProxy {
    var configuration = ProxyConfiguration()
    (configuration.service, configuration.certificates[service]) = (service, try certificate(service))
    (configuration.roots.trustDomain, configuration.roots.certificates) = ("test.consul", [try authority()])
    configuration.handshakeTimeout = .seconds(60)
    try edit(&configuration)
    let proxy = try RunningProxy(configuration, in: "\(folder)/\(proxies.count)")
    proxies.append(proxy)
    if waits { try proxy.expectLog("listening") }
    return proxy
  }

  func service(_ name: String, at target: MeshAddress) -> ProxyService {
    var service = ProxyService()
    (service.name, service.targets, service.intentions.allowsByDefault) = (name, [target], true)
    return service
  }

  /// The sidecar of a program.
  func callee(_ name: String = "api", of program: Socket) throws -> RunningProxy {
    try start(name) {
      $0.inbound = ProxyInbound()
      $0.inbound?.address = try freeAddress()
      $0.inbound?.services = [service(name, at: program.address)]
    }
  }

  func caller(
    _ name: String = "web", of service: String = "api", at instances: [MeshAddress],
    _ edit: (inout ProxyConfiguration) throws -> Void = { _ in }
  ) throws -> RunningProxy {
    try start(name) {
      var upstream = ProxyUpstream()
      (upstream.service, upstream.address, upstream.instances) = (service, try freeAddress(), instances)
      upstream.connectTimeout = .seconds(60)
      $0.upstreams = [upstream]
      try edit(&$0)
    }
  }
}

/// Opens a connection through a proxy, and shows that it works in both directions.
@discardableResult func call(_ proxy: RunningProxy, _ program: Socket) throws -> (client: Socket, server: Socket) {
  let client = try proxy.connect()
  client.send("ping")
  try #require(program.isReady(milliseconds: 60000), "\(proxy.log)")
  let server = try program.accept()
  #expect(try server.text(4) == "ping", "\(proxy.log)")
  server.send("pong")
  #expect(try client.text(4) == "pong", "\(proxy.log)")
  return (client, server)
}
