public import HTTP

/// Keeps pages of other origins from changing anything through a visitor's browser.
///
/// A browser sends a form or a plain POST to any address without asking first, and without ACLs that would be enough to run
/// a job. Programs send none of the headers that are looked at here.
public struct CrossOriginGuard: Sendable {
  /// The operator's `Access-Control-Allow-Origin`.
  private let allowedOrigin: String?

  /// - Parameter responseHeaders: the agent's `http_api_response_headers`, which may allow an origin.
  public init(responseHeaders: [String: String]) {
    allowedOrigin = responseHeaders.first { $0.key.lowercased() == "access-control-allow-origin" }?.value
  }

  /// The answer to a request that must not be carried out; nil for all others.
  public func refusal(of request: HTTPRequest) -> HTTPResponse? {
    guard isForeignChange(request) else { return nil }
    return .text(
      "a page of another origin may not change anything. A reverse proxy must pass the Host header on unchanged; "
        + "to allow another origin, set Access-Control-Allow-Origin in http_api_response_headers", status: .forbidden)
  }

  private func isForeignChange(_ request: HTTPRequest) -> Bool {
    let isGet: Bool = request.method == .get || request.method == .head
    if request.method == .options || (isGet && !Self.collectsGarbage(request.target.segments)) { return false }
    if request.headers["Sec-Fetch-Site"] == "same-origin" { return false }
    guard let origin = request.headers["Origin"] else {
      // An image or a link has no Origin, and over plain HTTP no Sec-Fetch-Site either.
      return isGet && request.headers["User-Agent"]?.hasPrefix("Mozilla/") == true
    }
    if allowedOrigin == "*" || allowedOrigin == origin { return false }
    let host: String = request.headers["Host"]?.lowercased() ?? ""
    return !["http://" + host, "https://" + host].contains(origin.lowercased())
  }

  /// The two routes that change something on GET, as they do in Nomad.
  private static func collectsGarbage(_ segments: [String]) -> Bool {
    guard segments.last == "gc" else { return false }
    let path = segments.drop { $0.isEmpty }
    return path.starts(with: ["v1", "client", "gc"]) || path.starts(with: ["v1", "client", "allocation"])
  }
}
