internal import Async
internal import HTTP

/// One GET whose body is streamed.
enum HTTPDownload {
  /// A response that is not a success.
  struct Rejection {
    var status: HTTPStatus
    var headers: HTTPHeaders
    /// The beginning of the body.
    var body: [UInt8]

    /// - Parameter detail: appended to the message.
    func error(_ context: FetchContext, detail: String = "") -> ArtifactError {
      let isTemporary = status.rawValue >= 500 || [408, 429].contains(status.rawValue)
      var error: ArtifactError = ArtifactError(
        isTemporary ? .temporary : .refused, "\(context.what): the server answered \(status)\(detail)")
      error.retryAfter = RetryAfter.pause(headers["Retry-After"])
      return error
    }
  }

  private static let rejectionBytes: Int = 4096

  /// Passes the body of a successful response to the sink and returns nil; returns any other response.
  /// - Parameter decodes: whether a body with `Content-Encoding: gzip` is decompressed. It is then asked for a second time: told to
  ///   decompress from the start, libcurl would refuse the unknown encodings that some stores name.
  static func run(
    _ request: HTTPClientRequest, _ context: FetchContext, decodes: Bool = false, into sink: Extraction.Sink
  ) throws(ArtifactError) -> Rejection? {
    var configuration = HTTPClientConfiguration()
    configuration.tls.skipVerify = context.isInsecure
    configuration.dialGuard = context.limits.dialGuard
    var isSuccess = false
    var isEncoded: Bool = false
    var body: [UInt8] = []
    var failure: ArtifactError?
    do throws(HTTPClientError) {
      let head = try HTTPClient.performStreaming(request, configuration: configuration) { head in
        // No other success is the file: 202 is not ready yet, 203 was changed by a proxy, 204 is empty, 206 is a part.
        isSuccess = head.status == .ok || (head.status.rawValue == 206 && request.headers["Range"] != nil)
        isEncoded = decodes && isSuccess && head.headers["Content-Encoding"]?.lowercased() == "gzip"
      } chunk: { bytes throws(HTTPClientError) in
        if isEncoded { throw HTTPClientError(.cancelled, "the body is compressed") }
        do throws(ArtifactError) {
          try context.checkCancellation()
          if isSuccess { try sink(bytes) } else { body += bytes.prefix(rejectionBytes - body.count) }
        } catch {
          failure = error
          throw HTTPClientError(.cancelled, error.message)
        }
      }
      return isSuccess ? nil : Rejection(status: head.status, headers: head.headers, body: body)
    } catch {
      if isEncoded {
        var again: HTTPClientRequest = request
        again.acceptsCompression = true
        return try run(again, context, into: sink)
      }
      let kind: ArtifactError.Kind =
        switch error.kind {
        case .nameNotFound, .unreachable, .timedOut, .broken: .temporary
        case .malformedURL: .invalid
        case .limit, .tls: .refused
        case .cancelled: .cancelled
        case .other: .system
        }
      throw failure ?? ArtifactError(kind, error.message)
    }
  }
}
