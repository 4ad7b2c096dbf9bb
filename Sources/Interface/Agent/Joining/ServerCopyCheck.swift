internal import Linux
internal import Server
internal import Transport

/// Keeps a copy of a running server's data directory from starting.
///
/// To the other servers, such a copy looks like the member after a move, so it would get the member's seat and vote. Only the
/// copy can stop that, because its first message of the consensus already draws the leader's messages to it.
struct ServerCopyCheck {
  /// Holds the original's address. The refusal is stored because a service manager keeps starting the copy, which would get
  /// in as soon as the original restarts.
  private let marker: String

  init(serverPath: String) { marker = serverPath + "/copy-of" }

  /// Throws if the server is a copy. Call it before `Server.attach`. Blocks.
  func refuseCopy(_ server: Server, asking endpoint: RPCEndpoint) async throws {
    if !Files.exists(marker) {
      guard let original = await server.joining.addressOfOriginal(asking: endpoint) else { return }
      try Files.replace(marker, with: Array(original.utf8), durable: true)
    }

    let original = try Files.readText(marker, limit: 1024)
    throw ConfigurationError(
      "this server has a copy of the data directory of the server at \(original), and found that server running. To add a "
        + "server, delete <data_dir>/server here (the rest may hold volumes) and join it as a new one. To move that server "
        + "here, stop it, and replace that directory with a new copy, which has no \(marker)")
  }
}
