internal import API
internal import HTTP

/// The HTTP server behind the tasks' `secrets/api.sock`. It has no TLS, and answers only requests with a valid token.
enum TaskAPI {
  /// Starts it; the client adds a socket for each task.
  /// - Parameter api: nil while the agent is starting.
  static func start(api: @escaping @Sendable () -> API?) throws(HTTPServerError) -> HTTPServer {
    var configuration = HTTPServerConfiguration(addresses: [])
    configuration.threads = 1
    // A body is read before its token is looked at, so these bound the memory that one task can make the agent use.
    (configuration.maxConnectionsPerClient, configuration.maxBodyBytes) = (64, 4 << 20)
    let server = try HTTPServer(configuration: configuration) { request in
      api()?.handling(of: request, requiresToken: true)
        ?? .inline { .text("the agent is starting: try again", status: .serviceUnavailable) }
    }
    try server.startWithoutAddresses()
    return server
  }
}
