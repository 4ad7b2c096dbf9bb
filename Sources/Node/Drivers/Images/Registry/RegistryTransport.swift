internal import HTTP
internal import Net

/// Sends the requests of one pull and follows their redirects, within the rules on TLS and credentials.
struct RegistryTransport: Sendable {
  let client: HTTPClient
  let settings: RegistrySettings
  let registry: RegistryHost
  /// With the registry's authorities and client certificate.
  let tls: HTTPClientConfiguration.TLS

  private static let redirects: Int = 10

  /// A final response, and who gave it.
  struct Answer {
    let response: HTTPClientResponse
    let origin: Origin
    let url: String
  }

  /// - Parameter authorization: the `Authorization` header for each server on the way. By default the request's own, for the
  ///   first server alone.
  func send(_ first: HTTPClientRequest, authorization: (@Sendable (Origin) -> String?)? = nil) async throws -> Answer {
    var request = first
    // A front end may compress any response unless the request rules that out.
    request.acceptsCompression = first.headers["Accept-Encoding"] == nil
    let origin = try Origin(of: first.url)
    for _ in 0...Self.redirects {
      let target = try Origin(of: request.url)
      guard target.isSecure || settings.allowsPlainHTTP(to: target.host, for: registry) else {
        throw ImageError(
          .refused, "\(registry) refers to \(target.host) over plain HTTP: list that host in insecure_registries")
      }
      if let authorization {
        request.headers["Authorization"] = authorization(target)
      } else {
        request.headers["Authorization"] = target.inherits(from: origin) ? first.headers["Authorization"] : nil
      }
      let response = try await send(request, to: target.host)
      // A body holds a token, so a request with one is never repeated elsewhere.
      guard [301, 302, 303, 307, 308].contains(response.status.rawValue), request.body == nil,
        let next = request.redirected(by: .movedPermanently, response.headers)
      else { return Answer(response: response, origin: target, url: request.url) }
      request = next
    }
    throw ImageError(.refused, "\(origin.host) redirected more than \(Self.redirects) times")
  }

  private func send(_ request: HTTPClientRequest, to host: RegistryHost) async throws -> HTTPClientResponse {
    var tls = tls
    if settings.skipsVerification(of: host, for: registry) { tls.skipVerify = true }
    if host.name != registry.name { (tls.certificateFile, tls.keyFile) = (nil, nil) }
    do throws(HTTPClientError) {
      return try await client.request(request, tls: tls)
    } catch {
      throw error.withoutQuery(of: request.url)
    }
  }

  /// The scheme, host and port of a URL.
  struct Origin: Hashable {
    let isSecure: Bool
    let host: RegistryHost

    init(of url: String) throws(ImageError) {
      let parts: URLParts = URLParts(url)
      // No host has an "@", so a URL with user information is refused.
      guard parts.isHTTP, let host = RegistryHost(parsing: parts.authority), url.utf8.allSatisfy({ $0 > 0x20 }) else {
        throw ImageError(.refused, "the registry refers to \"\(printable(url, limit: 80))\", which is not an HTTP URL")
      }
      self.host = host
      isSecure = parts.scheme == "https"
    }

    /// Whether credentials for `other` may be sent here: the same server, or the same host by HTTPS in place of HTTP.
    func inherits(from other: Origin) -> Bool {
      host.name == other.host.name && port == other.port && (isSecure || !other.isSecure)
    }

    /// Nil for the scheme's own.
    private var port: UInt16? { host.port == (isSecure ? 443 : 80) ? nil : host.port }
  }
}

extension HTTPClientError {
  /// The query of a redirect to object storage is a signature that grants access, and messages become task events.
  fileprivate func withoutQuery(of url: String) -> HTTPClientError {
    let parts = url.byteSplit("?", maxSplits: 1)
    guard parts.count == 2 else { return self }
    return HTTPClientError(kind, message.byteSplit(" ").map { $0 == url ? parts[0] : $0 }.joined(separator: " "))
  }
}
