/// go-plugin's handshake. A plugin that finds the cookie in its environment listens on a socket and prints one line:
/// `<go-plugin version>|<protocol version>|<network>|<address>|<RPC system>`.
public enum Handshake {
  /// What a plugin must find in its environment.
  public static let environment: [String: String] = [
    "NOMAD_PLUGIN_MAGIC_COOKIE": "e4327c2e01eabfd75a8a67adb114fb34a757d57eee7728d857a8cec6e91a7255",
    "PLUGIN_PROTOCOL_VERSIONS": "2",
  ]

  static func socketPath(in line: String) throws(PluginError) -> String {
    let parts: [Substring] = line.split(separator: "|", omittingEmptySubsequences: false)
    guard parts.count >= 4, parts[0] == "1" else {
      throw PluginError("its first line is no handshake: \(line.prefix(200))")
    }
    guard parts[1] == "2" else {
      throw PluginError("it speaks version \(parts[1].prefix(20)) of Nomad's plugin protocol; only 2 is supported")
    }
    guard parts[2] == "unix", parts[3].hasPrefix("/"), parts.count > 4, parts[4] == "grpc" else {
      throw PluginError("it does not offer gRPC on a Unix socket: \(line.prefix(200))")
    }
    return String(parts[3])
  }
}
