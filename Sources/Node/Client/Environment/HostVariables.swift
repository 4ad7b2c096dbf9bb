internal import Isolation

/// The variables that a task gets from its agent's environment, below Nomad's and the job's own.
enum HostVariables {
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
  static func isolated(host: [String: String], inheriting option: String?) -> [String: String] {
    let names = option?.split(separator: ",").map { trimmed($0) } ?? inheritedByDefault
    var variables = host.filter { name, _ in
      names.contains { $0.hasSuffix("*") ? name.utf8.starts(with: $0.utf8.dropLast()) : name == $0 }
    }
    if variables["PATH"] == nil { variables["PATH"] = RunnerContext.defaultPath }
    if variables["LANG", default: ""].isEmpty { variables["LANG"] = "C.UTF-8" }
    return variables
  }

  /// For a task on the host: all of the agent's, with those that name a user replaced.
  ///
  /// - Parameter account: the user that the job names; nil when the task runs as the agent's user.
  static func unisolated(host: [String: String], account: Account?) -> [String: String] {
    var variables = ["PATH": RunnerContext.defaultPath].merging(host) { _, host in host }
    if let account { variables.merge(self.variables(of: account)) { _, own in own } }
    return variables
  }

  /// HOME, USER and LOGNAME.
  static func variables(of account: Account) -> [String: String] {
    ["HOME": account.home, "USER": account.name, "LOGNAME": account.name]
  }
}
