internal import Codec
internal import Drivers
internal import Glibc
package import Isolation
internal import Linux

/// The variables that a task gets from its agent's environment, below Nomad's and the job's own.
package enum HostVariables {
  /// What isolated tasks inherit unless the client option `env.inherit` lists other names: locale, time zone, proxies and
  /// CA certificates. A name that ends with "*" stands for all that begin like it.
  static let inheritedByDefault: [String] = [
    "LANG", "LANGUAGE", "LC_*", "TZ", "HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "ALL_PROXY", "NO_PROXY", "http_proxy",
    "https_proxy", "ftp_proxy", "all_proxy", "no_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR", "CURL_CA_BUNDLE",
    "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "GIT_SSL_CAINFO", "AWS_CA_BUNDLE",
  ]

  /// For a task with a root of its own. HOME, USER and LOGNAME are added when it starts, from its own /etc/passwd.
  ///
  /// - Parameters:
  ///   - host: the agent's variables, without those of `env.denylist`.
  ///   - option: the value of `env.inherit`.
  package static func isolated(host: [String: String], inheriting option: String?) -> [String: String] {
    let names = option?.split(separator: ",").map { trimmed($0) } ?? inheritedByDefault
    var variables = host.filter { name, _ in
      names.contains { $0.hasSuffix("*") ? name.utf8.starts(with: $0.utf8.dropLast()) : name == $0 }
    }
    if variables["PATH"] == nil { variables["PATH"] = defaultPath }
    if variables["LANG", default: ""].isEmpty { variables["LANG"] = "C.UTF-8" }
    return variables
  }

  /// For a task on the host: all of the agent's, with those that name a user replaced.
  ///
  /// - Parameter account: the user that the job names; nil when the task runs as the agent's user.
  package static func unisolated(host: [String: String], account: Account?) -> [String: String] {
    var variables = ["PATH": defaultPath].merging(host) { _, host in host }
    if let account { variables.merge(self.variables(of: account)) { _, own in own } }
    return variables
  }

  /// HOME, USER and LOGNAME.
  package static func variables(of account: Account) -> [String: String] {
    ["HOME": account.home, "USER": account.name, "LOGNAME": account.name]
  }

  /// PATH of a task that does not see the host's.
  package static let defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

  /// Variables that hold secrets or steer the agent alone; Nomad documents the list for `env.denylist`.
  static let deniedVariables: Set<String> = [
    "CONSUL_TOKEN", "CONSUL_HTTP_TOKEN", "NOMAD_TOKEN", "NOMAD_LICENSE", "VAULT_TOKEN", "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "GOOGLE_APPLICATION_CREDENTIALS", "INVOCATION_ID", "JOURNAL_STREAM",
    "NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "SYSTEMD_EXEC_PID", "CONSUL_HTTP_TOKEN_FILE", "CONSUL_LICENSE",
    "CONSUL_LICENSE_PATH", "VAULT_LICENSE", "VAULT_LICENSE_PATH", "AWS_METADATA_URL", "GOOGLE_OAUTH_ACCESS_TOKEN",
  ]

  /// This process's environment without what is denied.
  /// - Parameter denied: more names, of the option `env.denylist`.
  package static func ofAgent(denied: String?) -> [String: String] {
    let more = Set((denied ?? "").split(separator: ",").map { trimmed($0) })
    // A service manager may start the agent without them.
    var result = account(String(geteuid())).map { variables(of: $0) } ?? [:]
    for name in more { result[name] = nil }
    for line in (text(of: "/proc/self/environ")).split(atASCII: "\0") {
      guard let (name, value) = line.cut(atFirst: "=") else { continue }
      if deniedVariables.contains(name) || more.contains(name) || name.hasPrefix("NOMAD_") { continue }
      result[name] = value
    }
    return result
  }

  /// A user of the host's files, for callers that cannot wait for `NameService`.
  package static func account(_ user: String) -> Account? { accounts.account(user) }

  /// The id of one of the host's users. Blocks.
  package static func userID(_ name: String) -> UInt32? { try? NameService.account(name)?.uid }

  /// The id of one of the host's groups. Blocks.
  package static func groupID(_ name: String) -> UInt32? { NameService.groupID(name) }

  private static var accounts: Accounts { Accounts(passwd: text(of: "/etc/passwd"), group: text(of: "/etc/group")) }

  /// Empty for a file that a small host lacks.
  private static func text(of path: String) -> String { (try? Files.readText(path)) ?? "" }
}
