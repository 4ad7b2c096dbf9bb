internal import Model
internal import Net

// What nodes and servers check alike in a request.
extension TaskNetworkRequest {
  /// The line of `/etc/hosts` for an entry of `extraHosts`; nil for a malformed one.
  /// - Parameter gateway: what `host-gateway` stands for.
  public static func line(ofExtraHost entry: String, gateway: String) -> String? {
    let parts: [String] = entry.split(maxSplits: 1) { $0 == ":" || $0 == "=" }.map(String.init)
    guard parts.count == 2, parts[0].split(separator: " ").allSatisfy(isName) else { return nil }
    let written: String = parts[1] == "host-gateway" ? gateway : parts[1].filter { $0 != "[" && $0 != "]" }
    return IPAddress(written).map { "\($0)\t\(parts[0])" }
  }

  /// What to tell users of an entry for which there is no `line`.
  public static func problem(ofExtraHost entry: String) -> String {
    "extra_hosts has \(entry.debugDescription): write it as \"name:address\""
  }

  /// What to tell users of a label that names no port.
  public static func problem(ofUnknownPort label: String) -> String {
    "there is no port \"\(label)\" to map: add it to the group's network block"
  }

  private static func isName(_ name: Substring) -> Bool {
    name.split(separator: ".").allSatisfy { NetworkResource.isHostname(String($0)) }
  }
}
