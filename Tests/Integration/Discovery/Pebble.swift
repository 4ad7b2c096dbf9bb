import Glibc
import HTTP
import Linux
import Testing

/// An ACME server on loopback, for which every name is 127.0.0.1.
struct Pebble {
  static let programs: String = Programs.packageFolder + "/.build/pebble/usr/bin"

  let directory: String
  /// The CA of the certificates that it issues.
  let rootFile: String
  private let pid: Int32

  /// - Parameters:
  ///   - certificate: the path of its own certificate and key, without `.pem` and `-key.pem`.
  ///   - httpPort: where it looks for the answers to its challenges.
  init(_ scratch: Scratch, certificate: String, authority: String, httpPort: UInt16) async throws {
    let addresses = try (0..<4).map { _ in "127.0.0.1:\(try FreePorts.next())" }
    try scratch.launch(
      Self.programs + "/pebble-challtestsrv",
      ["-dns01", addresses[0], "-management", addresses[1], "-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="])
    let configuration = try scratch.write(
      "pebble.json",
      """
      {"pebble": {"listenAddress": "\(addresses[2])", "managementListenAddress": "\(addresses[3])",
        "certificate": "\(certificate).pem", "privateKey": "\(certificate)-key.pem", "httpPort": \(httpPort)}}
      """)
    pid = try scratch.launch(
      "/usr/bin/env",
      [
        "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", Self.programs + "/pebble", "-config", configuration,
        "-dnsserver", addresses[0],
      ]
    ).pid
    directory = "https://\(addresses[2])/dir"
    var tls = HTTPClientConfiguration.TLS()
    tls.caFile = authority
    let root = try await eventually("Pebble answers", every: .milliseconds(200)) {
      try? await scratch.http.request(HTTPClientRequest(url: "https://\(addresses[3])/roots/0"), tls: tls).bytes()
    }
    rootFile = try scratch.write("pebble-root.pem", String(decoding: root, as: UTF8.self))
  }

  func stop() { kill(pid, SIGKILL) }
}
