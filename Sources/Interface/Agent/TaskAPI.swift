internal import API
internal import HTTP

/// The HTTP server behind the tasks' `secrets/api.sock`. It has no TLS, and answers only requests with a valid token.
enum TaskAPI {
  /// Starts it; the client adds a socket for each task.
  /// - Parameter api: nil while the agent is starting.
  static func start(api: @escaping @Sendable () -> API?) throws(HTTPServerError) -> HTTPServer {
    var configuration = HTTPServerConfiguration(addresses: [])
    configuration.threads = 1
    // These bound the memory that one task can make the agent use.
    (configuration.maxConnectionsPerClient, configuration.maxBodyBytes) = (64, 4 << 20)
    configuration.onRefusedBody = { api()?.noteRefusal(of: $0, $1) }
    configuration.screen = { head, length in
      api()?.screen(head, length: length, requiresToken: true) ?? .decided(.refuse(.agentIsStarting))
    }
    let server = try HTTPServer(configuration: configuration) { request in
      api()?.taskHandling(of: request) ?? .inline { .agentIsStarting }
    }
    try server.startWithoutAddresses()
    return server
  }
}

extension HTTPResponse {
  /// For requests that come before the API is there.
  static let agentIsStarting: HTTPResponse = .text("the agent is starting: try again", status: .serviceUnavailable)
}
