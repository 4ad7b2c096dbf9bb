internal import Linux
internal import Transport

/// Whether a server with a `tls` block checks the names of servers. It is stored, because the clients follow it and remember it.
struct ServerNameCheck: Sendable {
  private let marker: String
  private let endpoint: RPCEndpoint

  init(serverPath: String, endpoint: RPCEndpoint) {
    marker = serverPath + "/verify-server-hostname"
    self.endpoint = endpoint
  }

  /// Applies the block, at a start or a reload. Blocks.
  /// - Throws: for a certificate that the clients would refuse. Their nodes would go down, and lose their allocations.
  func follow(_ files: TLSFiles) throws(ConfigurationError) {
    let wasOn = Files.exists(marker)
    guard files.hasServerName || !wasOn else {
      throw ConfigurationError(
        "tls: \(files.section.certFile) is not for \(files.serverName), so the other agents would refuse this server. "
          + "Use a certificate with that name. To do without, first run all servers with their old certificates and "
          + "verify_server_hostname = false; or write that on every agent, restart them, and delete \(marker)")
    }

    let isOn = files.hasServerName && (files.section.verifyServerHostname ?? wasOn)
    try ConfigurationError.wrapping("tls: verify_server_hostname") { try set(isOn) }
  }

  /// Blocks.
  func set(_ isOn: Bool) throws {
    if isOn != Files.exists(marker) {
      if isOn { try Files.replace(marker, with: [], durable: true) } else { try Files.remove(marker) }
    }
    endpoint.requireServerNames(isOn)
  }
}
