internal import Codec

/// A flag of `serai agent`, for the command line's parser, help and completion.
public struct AgentFlag: Sendable {
  /// Name without dashes.
  public let name: String
  /// Nil for a flag that is on or off; otherwise what its value is called.
  public let placeholder: String?
  /// Whether it may be given several times, each adding to the last.
  public let isRepeated: Bool
  /// One line for `-h`.
  public let help: String
}

/// The flags of `serai agent`, and the configuration they stand for. A flag wins over every file.
public enum AgentFlags {
  /// All of them.
  public static let all: [AgentFlag] = table.map {
    AgentFlag(name: $0.name, placeholder: $0.placeholder, isRepeated: $0.isRepeated, help: $0.help)
  }

  private struct Row: Sendable {
    let name: String
    let placeholder: String?
    let isRepeated: Bool
    let help: String
    /// Where the value goes: member names from the root of the configuration.
    let path: [String]
  }

  private static func flag(_ name: String, _ help: String, _ path: String...) -> Row {
    Row(name: name, placeholder: nil, isRepeated: false, help: help, path: path)
  }
  private static func value(_ name: String, _ placeholder: String, _ help: String, _ path: String...) -> Row {
    Row(name: name, placeholder: placeholder, isRepeated: false, help: help, path: path)
  }
  private static func list(_ name: String, _ placeholder: String, _ help: String, _ path: String...) -> Row {
    Row(name: name, placeholder: placeholder, isRepeated: true, help: help, path: path)
  }
  private static func consul(_ name: String, _ placeholder: String?, _ help: String, _ key: String) -> Row {
    Row(
      name: "consul-" + name, placeholder: placeholder, isRepeated: false, help: help,
      path: [ConsulSection.flagsKey, key])
  }

  private static func vault(_ name: String, _ placeholder: String?, _ help: String, _ key: String) -> Row {
    Row(name: "vault-" + name, placeholder: placeholder, isRepeated: false, help: help, path: [vaultKey, key])
  }

  /// Where the `-vault-…` flags are put, until they become one more block of the default cluster.
  private static let vaultKey: String = "VaultFlags"

  private static let table: [Row] = [
    list("config", "path", "A configuration file or directory. May be repeated; later ones take precedence."),
    flag("dev", "Run a server and a client in one process, with a temporary data directory that is removed on exit."),
    flag("server", "Run a server.", "Server", "Enabled"),
    flag("client", "Run a client.", "Client", "Enabled"),
    value("bind", "address", "Listen on this address.", "BindAddr"),
    value("data-dir", "path", "The agent's data directory.", "DataDir"),
    value(
      "state-dir", "path", "The client's state directory. Default: under -data-dir.", "Client", "StateDir"),
    value(
      "alloc-dir", "path", "The parent of the allocation directories. Default: under -data-dir.", "Client",
      "AllocDir"),
    consul("address", "address", "The address of the Consul agent.", "Addr"),
    consul("auth", "user:password", "Basic authentication for Consul.", "Auth"),
    consul("token", "token", "The agent's Consul token.", "Token"),
    consul("ssl", nil, "Use HTTPS for Consul.", "EnableSSL"),
    consul("verify-ssl", nil, "Verify Consul's certificate.", "VerifySSL"),
    consul("ca-file", "path", "The CA of Consul's certificate.", "CAFile"),
    consul("cert-file", "path", "The client certificate for Consul.", "CertFile"),
    consul("key-file", "path", "The key of that certificate.", "KeyFile"),
    consul("auto-advertise", nil, "Register this agent in Consul.", "AutoAdvertise"),
    consul("checks-use-advertise", nil, "Have Consul check the advertised addresses.", "ChecksUseAdvertise"),
    consul("client-auto-join", nil, "Let the client find servers in Consul.", "ClientAutoJoin"),
    consul("client-service-name", "name", "The clients' service in Consul.", "ClientServiceName"),
    consul("client-http-check-name", "name", "The name of the client's HTTP check.", "ClientHTTPCheckName"),
    consul(
      "client-failures-before-critical", "count", "Failures in a row until the client is critical.",
      "ClientFailuresBeforeCritical"),
    consul(
      "client-failures-before-warning", "count", "Failures in a row until the client has a warning.",
      "ClientFailuresBeforeWarning"),
    consul("server-auto-join", nil, "Let the server find servers in Consul.", "ServerAutoJoin"),
    consul("server-service-name", "name", "The servers' service in Consul.", "ServerServiceName"),
    consul("server-http-check-name", "name", "The name of the server's HTTP check.", "ServerHTTPCheckName"),
    consul(
      "server-failures-before-critical", "count", "Failures in a row until the server is critical.",
      "ServerFailuresBeforeCritical"),
    consul(
      "server-failures-before-warning", "count", "Failures in a row until the server has a warning.",
      "ServerFailuresBeforeWarning"),
    consul("server-rpc-check-name", "name", "The name of the server's RPC check.", "ServerRPCCheckName"),
    consul("server-serf-check-name", "name", "The name of the server's gossip check.", "ServerSerfCheckName"),
    flag("dev-connect", "As -dev, for jobs of the service mesh: needs root, and uses the local Consul if one runs."),
    flag("dev-consul", "As -dev, with the local Consul and default workload identities for it."),
    flag("dev-vault", "As -dev, with the Vault at http://127.0.0.1:8200 and a default workload identity for it."),
    vault("enabled", nil, "Use Vault.", "Enabled"),
    vault("address", "address", "The address of Vault.", "Addr"),
    vault("namespace", "name", "The Vault namespace.", "Namespace"),
    vault("create-from-role", "role", "The role of jobs that name none.", "Role"),
    vault("ca-file", "path", "The CA of Vault's certificate.", "TLSCaFile"),
    vault("ca-path", "path", "A directory of such CAs.", "TLSCaPath"),
    vault("cert-file", "path", "The client certificate for Vault.", "TLSCertFile"),
    vault("key-file", "path", "The key of that certificate.", "TLSKeyFile"),
    vault("tls-server-name", "name", "The name expected in Vault's certificate.", "TLSServerName"),
    vault("tls-skip-verify", nil, "Do not verify Vault's certificate.", "TLSSkipVerify"),
    value("host-volumes-dir", "path", "The parent directory of dynamic host volumes.", "Client", "HostVolumesDir"),
    value("host-volume-plugin-dir", "path", "The directory of host volume plugins.", "Client", "HostVolumePluginDir"),
    value(
      "preferred-address-family", "family", "The family of the node's address: ipv4 or ipv6.", "Client",
      "PreferredAddressFamily"),
    value("alloc-mounts-dir", "path", "No effect: nothing is mounted on the host.", "Client", "AllocMountsDir"),
    value("raft-protocol", "count", "No effect: Serai has its own Raft.", "Server", "RaftProtocol"),
    flag("eventlog", "No effect: the event log is that of Windows.", "Eventlog", "Enabled"),
    value("eventlog-level", "level", "No effect: the event log is that of Windows.", "Eventlog", "Level"),
    value("plugin-dir", "path", "The directory of device and driver plugins.", "PluginDir"),
    value("node", "name", "The node's name. Default: the host name.", "NodeName"),
    value("region", "name", "The region of the agent.", "Region"),
    value("dc", "name", "The datacenter of the agent.", "Datacenter"),
    value("log-level", "level", "The log level: TRACE, DEBUG, INFO, WARN or ERROR.", "LogLevel"),
    flag("log-json", "Write the log as JSON.", "LogJson"),
    flag(
      "log-include-location", "No effect: every line names the module that wrote it.",
      "LogIncludeLocation"),
    value("log-file", "path", "Also write the log to this file.", "LogFile"),
    value(
      "bootstrap-expect", "count", "The number of servers to wait for before bootstrapping the cluster.", "Server",
      "BootstrapExpect"),
    list(
      "retry-join", "address", "Join the server at this address, retrying on failure.", "Server", "ServerJoin",
      "RetryJoin"),
    list("join", "address", "Join the server at this address on startup.", "Server", "ServerJoin", "StartJoin"),
    value(
      "retry-interval", "time", "The time between attempts of -retry-join.", "Server", "ServerJoin", "RetryInterval"),
    value(
      "retry-max", "count", "The maximum number of attempts of -retry-join, or 0 for no limit.", "Server", "ServerJoin",
      "RetryMaxAttempts"),
    flag("rejoin", "Rejoin previously known servers even after having left the cluster.", "Server", "RejoinAfterLeave"),
    value("encrypt", "key", "The gossip encryption key.", "Server", "EncryptKey"),
    list(
      "servers", "addresses", "Comma-separated addresses of servers for the client. May be repeated.", "Client",
      "Servers"),
    value(
      "client-intro-token", "jwt",
      "The introduction token for the first registration. NOMAD_CLIENT_INTRO_TOKEN overrides it.",
      "Client", "IntroToken"),
    value("node-class", "name", "The class of the node.", "Client", "NodeClass"),
    value("node-pool", "name", "The pool of the node.", "Client", "NodePool"),
    list("meta", "key=value", "Metadata of the node. May be repeated.", "Client", "Meta"),
    value(
      "network-interface", "name", "The interface that provides the node's address.", "Client", "NetworkInterface"),
    value("network-speed", "mbits", "The link speed of that interface.", "Client", "NetworkSpeed"),
    value("cpu-total-compute", "MHz", "The node's total CPU capacity in MHz.", "Client", "CpuCompute"),
    value("http-port", "port", "The port of the HTTP API.", "Ports", "HTTP"),
    value("rpc-port", "port", "The servers' RPC port.", "Ports", "RPC"),
    flag("acl-enabled", "Require tokens of operators too.", "ACL", "Enabled"),
    value("acl-replication-token", "token", "The token for the authoritative region.", "ACL", "ReplicationToken"),
  ]

  /// The flags given, as a configuration to lay over the files'.
  /// - Parameter values: by flag name, in the order given; "true" or "false" for flags that are on or off.
  static func overlay(_ values: [String: [String]]) throws(ConfigurationError) -> JSONObject {
    var result = JSONObject()
    for row in table where !row.path.isEmpty {
      guard let given = values[row.name], let last = given.last else { continue }
      set(&result, row.path[...], try json(row, given, last))
    }
    result["Vaults"] = result[vaultKey].map { [$0] }
    result[vaultKey] = nil
    return result
  }

  private static func json(_ row: Row, _ given: [String], _ last: String) throws(ConfigurationError) -> JSONValue {
    if row.placeholder == nil { return .bool(last == "true") }
    if row.name == "meta" {
      var members = JSONObject()
      for pair in given {
        guard let (key, value) = pair.cut(atFirst: "=") else {
          throw ConfigurationError("flag -meta needs key=value, not \"\(pair)\"")
        }
        members[key] = .string(value)
      }
      return .object(members)
    }
    if row.isRepeated {
      return .array(given.flatMap { $0.split(separator: ",") }.map { .string(String($0)) })
    }
    if ["count", "port", "mbits", "MHz"].contains(row.placeholder ?? "") {
      guard let number = Int64(last) else {
        throw ConfigurationError("flag -\(row.name) needs a whole number, not \"\(last)\"")
      }
      return .int(number)
    }
    return .string(last)
  }

  private static func set(_ object: inout JSONObject, _ path: ArraySlice<String>, _ value: JSONValue) {
    guard let first = path.first else { return }
    if path.count == 1 {
      object[first] = value
    } else {
      var inner = object[first]?.objectValue ?? JSONObject()
      set(&inner, path.dropFirst(), value)
      object[first] = .object(inner)
    }
  }
}
