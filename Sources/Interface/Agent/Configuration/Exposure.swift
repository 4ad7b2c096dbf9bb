internal import Doctor
internal import Server

extension AgentConfiguration {
  /// Whether the files ask for plain RPC, for machines that join without a token, and for a bootstrap by anybody.
  var joinsOpenly: Bool { acl.enabled == false || server.introduction.enforcement == "none" }
}

extension Settings {
  var joinsOpenly: Bool { configuration.joinsOpenly }

  /// What this agent lets strangers do, for the log, `doctor` and `config validate`.
  var exposures: [Finding] {
    var found: [Finding] = []
    func add(_ message: String, fix: String) { found.append(Finding(.warning, "access", message, fix: fix)) }

    let tls: TLSSection = configuration.tls
    if configuration.acl.enabled == false {
      let who: String = tls.enableHTTP && tls.verifyHTTPSClient ? "has a certificate of this cluster" : "can connect"
      add(
        "ACLs ARE OFF and the HTTP API listens on \(httpHosts.joined(separator: ", ")): any user or task that \(who) can "
          + "run anything as root on every node", fix: "remove acl { enabled = false }")
    } else if !tls.enableHTTP, !httpHosts.allSatisfy(Self.isLoopback) {
      add("the HTTP API has no TLS, so tokens cross the network in clear text", fix: "set tls { http = true }")
    }
    guard configuration.server.enabled else { return found }

    let closing: String =
      configuration.acl.enabled == false
      ? "remove acl { enabled = false }" : "remove client_introduction { enforcement = \"none\" }"
    if joinsOpenly, !tls.enableRPC {
      add("anyone who can connect to the RPC port can join as a server or client, and read all secrets", fix: closing)
    }
    if joinsOpenly, configuration.acl.enabled != false {
      add("until the ACLs are bootstrapped, anyone who reaches the HTTP API can bootstrap them", fix: closing)
    }
    if tls.enableRPC, tls.verifyServerHostname != true, !Self.isLoopback(rpcHost) {
      let end = tls.verifyServerHostname == nil ? " until every server has one for server.<region>.nomad" : ""
      add("any certificate of this cluster can act as a server\(end)", fix: "set tls { verify_server_hostname = true }")
    }
    return found
  }

  /// The same as lines of a log.
  var exposureWarnings: [String] { exposures.map { "SECURITY: \($0.message); \($0.fix)" } }

  static func isLoopback(_ host: String) -> Bool {
    let parts: [Substring] = host.split(separator: ".")
    return ["localhost", "::1", "[::1]"].contains(host) || parts.first == "127" && parts.allSatisfy { UInt8($0) != nil }
  }
}
