internal import ClusterTrust

/// The configuration that `setup found` and `setup join` write. It has no secret: keys and tokens are in the data directory.
struct MachineFile {
  var dataDirectory: String
  var region: String = "global"
  /// What other machines are told; nil leaves that to the agent.
  var address: String?
  var nodePool: String = "default"
  var enforcesACLs: Bool = false
  /// Nil for a machine that is only a client.
  var server: JoinToken.Invitation?

  var text: String {
    var top = ["data_dir = \(Self.quoted(dataDirectory))"]
    if region != "global" { top.append("region = \(Self.quoted(region))") }
    if address?.contains(":") == true { top.append("bind_addr = \"::\"") }

    var blocks = [top.joined(separator: "\n"), apiBlock]
    if let address {
      let host = Self.quoted(address.contains(":") ? "[\(address)]" : address)
      blocks.append(
        Self.block("advertise", (server == nil ? [] : ["http = \(host)"]) + ["rpc = \(host)", "serf = \(host)"]))
    }
    if let server { blocks.append(Self.block("server", lines(of: server))) }
    let pool = nodePool == "default" ? [] : ["node_pool = \(Self.quoted(nodePool))"]
    blocks.append(Self.block("client", ["enabled = true"] + pool))
    if enforcesACLs { blocks.append(Self.block("acl", ["enabled = true"])) }
    return blocks.joined(separator: "\n\n") + "\n"
  }

  private var apiBlock: String {
    guard server != nil else {
      return "# A client has no certificate for HTTPS. Other machines use the servers' API.\n"
        + Self.block("addresses", ["http = \"127.0.0.1\""])
    }
    return "# Callers on other machines need server/ca.pem of the data directory, and a token.\n"
      + Self.block("tls", ["http = true"])
  }

  private func lines(of server: JoinToken.Invitation) -> [String] {
    var lines = ["enabled = true", "bootstrap_expect = \(server.bootstrapExpect)"]
    if !server.authoritativeRegion.isEmpty, server.authoritativeRegion != region {
      lines.append("authoritative_region = \(Self.quoted(server.authoritativeRegion))")
    }
    if !server.gossipAddress.isEmpty {
      lines += [
        "server_join {", "  retry_join = [\(Self.quoted(server.gossipAddress))]", "  retry_interval = \"5s\"", "}",
      ]
    }
    return lines
  }

  private static func block(_ name: String, _ lines: [String]) -> String {
    "\(name) {\n" + lines.map { "  \($0)\n" }.joined() + "}"
  }

  /// An HCL string. The texts come from flags and from a pasted token.
  private static func quoted(_ text: String) -> String {
    let escapes = [("\\", "\\\\"), ("\"", "\\\""), ("\n", "\\n"), ("${", "$${"), ("%{", "%%{")]
    return "\"" + escapes.reduce(text) { $0.replacing($1.0, with: $1.1) } + "\""
  }
}
