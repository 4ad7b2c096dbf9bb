internal import Codec
internal import HTTP
internal import Model

/// Asks services how they do. All questions of a client share one thread, which waits for none of them: a service that does
/// not answer costs nobody else anything.
struct ServiceProbe: Sendable {
  private let client = HTTPClient(configuration: Self.configuration)

  /// A longer answer is taken at its word before its end.
  private static let longestAnswer = 64 << 10
  /// So much of a failure's answer is shown.
  private static let longestOutput = 1 << 10
  /// A check fails when it is redirected more often.
  private static let maximumRedirects: Int = 10

  private static var configuration: HTTPClientConfiguration {
    var configuration = HTTPClientConfiguration()
    // What runs on this node is asked directly, and is left free for others between two questions.
    configuration.usesProxy = false
    configuration.keepsConnections = false
    configuration.bufferBytes = longestAnswer
    configuration.userAgent = "serai-check"
    return configuration
  }

  /// Asks once; the answer is there within the check's timeout. Ends early when the task is cancelled.
  func ask(_ check: PlannedCheck) async -> CheckBoard.Outcome {
    let host = check.address.contains(":") ? "[\(check.address)]" : check.address
    let timeout = Duration.nanoseconds(check.timeout.count)
    do throws(HTTPClientError) {
      switch check.kind {
      case .tcp:
        try await client.connect(to: "http://\(host):\(check.port)", timeout: timeout)
        return CheckBoard.Outcome(isSuccess: true, output: "nomad: tcp ok")
      case .http(let path, let method, let header, let body, let isTLS, let skipsVerify):
        var request = HTTPClientRequest(
          method: HTTPMethod(rawValue: method), url: "\(isTLS ? "https" : "http")://\(host):\(check.port)\(path)",
          body: body.isEmpty && method != "POST" ? nil : Array(body.utf8), timeout: timeout)
        request.maxRedirects = Self.maximumRedirects
        for (name, values) in header.sorted(by: { $0.key < $1.key }) {
          for value in values { request.headers.append(name, value) }
        }
        var tls = HTTPClientConfiguration.TLS()
        tls.skipVerify = skipsVerify
        tls.serverName = check.tlsServerName
        return try await ask(request, tls)
      }
    } catch {
      return CheckBoard.Outcome(isSuccess: false, output: "nomad: \(error.message)")
    }
  }

  /// The check passes when the status of the last response, after redirects, is below 400.
  private func ask(
    _ request: HTTPClientRequest, _ tls: HTTPClientConfiguration.TLS
  ) async throws(HTTPClientError) -> CheckBoard.Outcome {
    let response = try await client.request(request, tls: tls)
    let status = response.status.rawValue
    let isSuccess = (200...399).contains(status)
    var (count, shown) = (0, [UInt8]())
    var chunks = response.makeAsyncIterator()
    do throws(HTTPClientError) {
      while count < Self.longestAnswer, let chunk = try await chunks.next() {
        count += chunk.count
        if !isSuccess { shown += chunk.prefix(Self.longestOutput - shown.count) }
      }
    } catch {
      // Python's servers, for one, end a TLS connection without saying so: the status is what counts, and it is there.
      guard error.kind == .broken else { throw error }
    }
    let text = isSuccess ? "nomad: http ok" : String(decoding: shown, as: UTF8.self)
    return CheckBoard.Outcome(
      isSuccess: isSuccess, statusCode: status, output: text.isEmpty ? "nomad: http status \(status)" : text)
  }
}
