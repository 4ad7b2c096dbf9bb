internal import Codec
internal import HTTP

/// Loki's push API, in JSON.
final class LokiSink: Sink {
  private let url: String
  private let headers: HTTPHeaders
  private let client: HTTPClient

  init(url: String, headers: HTTPHeaders, tls: HTTPClientConfiguration.TLS) {
    var (configuration, headers) = (HTTPClientConfiguration(), headers)
    configuration.tls = tls
    headers["Content-Type"] = "application/json"
    (self.url, self.headers) = (url, headers)
    client = HTTPClient(configuration: configuration)
  }

  func send(_ batch: [LineGroup], progress: inout Int, while keepWaiting: () -> Bool) throws(SinkError) {
    let request = HTTPClientRequest(
      method: .post, url: url, headers: headers, body: Self.body(batch), timeout: .seconds(30))
    let (status, answer): (HTTPStatus, [UInt8]) = try blocking(while: keepWaiting) { [client] in
      let response: HTTPClientResponse = try await client.request(request)
      // The status decides; the text only explains it.
      return (response.status, (try? await response.bytes(upTo: 1 << 20)) ?? [])
    }
    if status.isSuccess { return }
    let reason: String = String(decoding: answer.prefix(300).map { $0 < 0x20 ? 0x20 : $0 }, as: UTF8.self)
    // Wrong credentials or a wrong path can be corrected, so only what is said of the lines themselves is final.
    let kind: SinkError.Kind =
      switch status {
      case .badRequest, .unprocessableContent: .rejected
      case .contentTooLarge: .tooLarge
      default: .temporary
      }
    throw SinkError(kind: kind, message: "POST \(url) answered \(status): \(reason)")
  }

  /// JSON holds only UTF-8, so other bytes become U+FFFD.
  static func body(_ batch: [LineGroup]) -> [UInt8] {
    let streams: [JSONValue] = batch.map { group in
      var labels = JSONObject()
      for (name, value) in group.sortedLabels { labels[name] = .string(value) }
      let values: [JSONValue] = group.lines.map {
        .array([.string(String($0.time)), .string(String(decoding: $0.text, as: UTF8.self))])
      }
      return ["stream": .object(labels), "values": .array(values)]
    }
    return JSON.encode(["streams": .array(streams)] as JSONObject)
  }
}
