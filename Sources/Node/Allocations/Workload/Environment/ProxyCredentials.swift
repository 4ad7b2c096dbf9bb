internal import Codec

/// Keeps the user and the password of the agent's proxy from its tasks.
package enum ProxyCredentials {
  /// Returns the proxy variables that have credentials, each with its value without them.
  /// - Parameter option: the value of `env.inherit`. A variable that it names in full is meant for tasks as it is.
  package static func removed(from variables: [String: String], inheriting option: String?) -> [String: String] {
    let passedWhole = (option ?? "").split(separator: ",").map { trimmed($0) }

    return variables.filter { $0.key.lowercased().hasSuffix("_proxy") && !passedWhole.contains($0.key) }
      .compactMapValues(withoutCredentials)
  }

  /// The task event for a task that has inherited one of the `removed` variables; nil if it has not.
  package static func note(about removed: [String: String], in environment: [String: String]) -> String? {
    let names = removed.filter { environment[$0.key] == $0.value }.keys.sorted()
    if names.isEmpty { return nil }

    return "The task gets \(names.joined(separator: ", ")) without the agent's password: set the variables in the job, "
      + "or name them in the client's env.inherit"
  }

  /// Nil for a URL without credentials. The scheme is optional, and a password may hold an "@" that nobody has encoded.
  private static func withoutCredentials(_ url: String) -> String? {
    guard let end = url.lastIndex(of: "@") else { return nil }

    let name = url.prefix { $0.isLetter || $0.isNumber }
    let scheme = url.hasPrefix(name + "://") ? name + "://" : ""
    return String(scheme + url[end...].dropFirst())
  }
}
