internal import Async
package import ClientConfig
internal import Codec
internal import Linux
package import Log
internal import Workload

/// Finds the token that introduces this node to the servers.
package struct IntroductionToken: Sendable {
  /// From the environment, a flag or the configuration; wins over the file.
  let given: String
  package let path: String

  package init(_ configuration: ClientConfiguration) {
    given = configuration.introductionToken
    path = configuration.stateDirectory + "/intro_token.jwt"
  }

  /// The token, or "". The file is read at each registration, so that a refused node joins without a restart.
  package func read(log: Logger) async -> String {
    guard given.isEmpty else { return Self.token(in: given) }
    do {
      return try await BlockingPool.node.run { [path] in
        Files.exists(path) ? Self.token(in: try TextFile.decode(try Files.read(path, limit: 64 << 10))) : ""
      }
    } catch {
      log.warn("failed to read the introduction token", ["path": path, "error": "\(error)"])
      return ""
    }
  }

  /// The last word: Nomad's command prints a sentence before the token.
  private static func token(in text: String) -> String { String(text.split(whereSeparator: \.isWhitespace).last ?? "") }
}
