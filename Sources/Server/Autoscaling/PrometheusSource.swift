internal import Autoscaler
internal import BaseEncoding
internal import Codec
internal import HTTP

/// A server with Prometheus's query API.
struct PrometheusSource: Sendable {
  private let address: String
  private let headers: HTTPHeaders
  private let client: HTTPClient

  init(_ options: inout Options) throws(AutoscalerError) {
    let given: String = try options.string("address") ?? "http://127.0.0.1:9090"
    guard given.hasPrefix("http://") || given.hasPrefix("https://") else {
      throw options.error("address must begin with http:// or https://")
    }
    address = String(given.dropLast(given.reversed().prefix { $0 == "/" }.count))
    var headers: HTTPHeaders = [:]
    for (key, value) in try options.strings(beginning: "header_") { headers[String(key.dropFirst(7))] = value }
    let (user, password) = (try options.string("basic_auth_user"), try options.string("basic_auth_password"))
    if user != nil || password != nil {
      headers["Authorization"] =
        "Basic " + String(decoding: Base64.encode("\(user ?? ""):\(password ?? "")".utf8), as: UTF8.self)
    }
    self.headers = headers
    var configuration: HTTPClientConfiguration = HTTPClientConfiguration()
    configuration.tls.caFile = try options.string("ca_cert")
    configuration.tls.skipVerify = try options.bool("skip_verify") ?? false
    client = HTTPClient(configuration: configuration)
  }

  func reading(_ query: PrometheusQuery, at now: Timestamp) async -> Reading {
    let (path, parameters) = query.request(at: now)
    let encoded: String = parameters.map { "\($0.name)=\(percentEncoded($0.value))" }.joined(separator: "&")
    do throws(HTTPClientError) {
      let response: HTTPClientResponse = try await client.request(
        HTTPClientRequest(url: "\(address)\(path)?\(encoded)", headers: headers, timeout: .seconds(10)))
      return query.reading(status: response.status.rawValue, body: try await response.bytes(upTo: 4 << 20), at: now)
    } catch {
      // The URL's parameters may be far longer than an event should be.
      return .failed("failed to query \(query.source): \(error.message.replacing("?" + encoded, with: ""))")
    }
  }
}
