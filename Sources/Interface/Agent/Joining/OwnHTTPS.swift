internal import ClusterTrust
internal import Fingerprint
internal import HTTP
internal import Linux
internal import Model
internal import Net
internal import TLS
internal import Transport

// With `tls { http = true }` and no files, a server signs its HTTPS certificate with the cluster's CA. A client cannot: it lacks
// the CA's key.

extension TLSSection {
  /// Whether HTTPS uses the cluster's CA. `ConfigurationCheck` says which agents may ask for that.
  var usesClusterCA: Bool {
    enableHTTP && !enableRPC && !verifyHTTPSClient && [caFile, certFile, keyFile].allSatisfy(\.isEmpty)
  }
}

extension Settings {
  /// How the HTTP servers of this agent are protected; nil if they are plain.
  /// - Parameter ca: nil for a server that has not joined yet. Nobody can verify the certificate that it gets meanwhile.
  func httpSecurity(ca: ClusterCA?) throws(ConfigurationError) -> HTTPServerSecurity? {
    let tls = configuration.tls
    guard tls.usesClusterCA else { return try TLSFiles(configuration)?.http() }

    let hosts = ownHosts
    return try ConfigurationError.wrapping("tls") {
      TLSLibrary.load()
      let own = try (ca ?? ClusterCA.generate()).httpsCertificate(
        names: hosts.filter { IPAddress($0) == nil }, addresses: hosts.compactMap { IPAddress($0)?.bytes })
      return HTTPServerSecurity(
        certificate: try ServedCertificate(
          certificate: own.certificate, key: own.key, object: "the server's certificate"),
        protocols: try TLSProtocols(minimumVersion: tls.minVersion, cipherSuites: tls.cipherSuites))
    }
  }

  /// The names and addresses by which callers may know this server.
  private var ownHosts: [String] {
    let advertised = [listeners.http, listeners.serf].compactMap { HostPort.split($0)?.host }
    let names = ["localhost", Self.hostName(), RPCSecurity.serverName(in: configuration.region)]
    let addresses = ["127.0.0.1", "::1"] + InterfaceAddress.ofThisHost().map(\.address)
    return Set(advertised + names + addresses).filter { !$0.isEmpty }.sorted()
  }
}
