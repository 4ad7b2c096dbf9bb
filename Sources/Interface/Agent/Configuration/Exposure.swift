internal import Server

extension Settings {
  /// Whether the files ask for plain RPC, for machines that join without a token, and for a bootstrap by anybody.
  var joinsOpenly: Bool {
    configuration.acl.enabled == false || configuration.server.introduction.enforcement == "none"
  }

  /// What this agent lets strangers on the network do, one sentence for each open port.
  var exposureWarnings: [String] {
    var warnings: [String] = []
    let tls: TLSSection = configuration.tls
    let open: [String] = httpHosts.filter { !Self.isLoopback($0) }
    if configuration.acl.enabled != true, !open.isEmpty {
      let who: String = tls.enableHTTP && tls.verifyHTTPSClient ? "has a certificate of this cluster" : "can connect"
      warnings.append(
        "SECURITY: ACLs ARE OFF and the HTTP API listens on \(open.joined(separator: ", ")): anyone who \(who) can run "
          + "anything as root on every node. Set acl { enabled = true } or bind the API to 127.0.0.1")
    }
    if configuration.acl.enabled == true, !open.isEmpty, !tls.enableHTTP {
      warnings.append(
        "SECURITY: the HTTP API has no TLS, so tokens cross the network in clear text. Set tls { http = true }")
    }
    if configuration.server.enabled, !Self.isLoopback(rpcHost), !(tls.enableRPC && tls.verifyServerHostname) {
      warnings.append(
        "SECURITY: anyone who can connect to the RPC port can act as a server, with or without ACLs. Set tls { rpc = true, "
          + "verify_server_hostname = true }")
    }
    return warnings
  }

  private static func isLoopback(_ host: String) -> Bool {
    let parts: [Substring] = host.split(separator: ".")
    return ["localhost", "::1", "[::1]"].contains(host) || parts.first == "127" && parts.allSatisfy { UInt8($0) != nil }
  }
}
