internal import Codec
internal import Glibc
internal import Linux
internal import Net

/// What `-dev-connect` adds to `-dev`.
enum DevelopmentMesh {
  private static let consulPort: UInt16 = 8500

  /// The flags, with the address of a Consul agent on this host if one runs and no file, flag or variable names another.
  /// - Throws: without root, which bridge networks need.
  static func completing(_ flags: [String: [String]]) throws(ConfigurationError) -> [String: [String]] {
    guard flags["dev-connect"]?.last == "true" else { return flags }
    guard geteuid() == 0 else { throw ConfigurationError("-dev-connect needs bridge networks: run the agent as root") }
    let (_, object) = try AgentCommand.load(flags, isDevelopment: true, looksAtHost: false)
    guard object["Consuls"] == nil, isConsulListening else { return flags }
    return flags.merging(["consul-address": ["127.0.0.1:\(consulPort)"]]) { given, _ in given }
  }

  private static var isConsulListening: Bool {
    (try? SocketAddress(host: "127.0.0.1", port: consulPort)?.dial(timeout: .seconds(1)).close()) != nil
  }
}
