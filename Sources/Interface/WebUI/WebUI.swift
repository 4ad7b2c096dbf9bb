internal import Codec
public import HTTP

/// Serves the web UI below `/ui/`. The UI itself is the TypeScript in `app`, and uses only the HTTP API.
public struct WebUI: Sendable {
  private let configuration: UIConfiguration
  private let files: UIFiles
  /// What the page needs before its first request, as JSON. It is public.
  private let settings: String

  /// Stands in `index.html` where the settings go.
  static let settingsPlaceholder: String = "SERAI_SETTINGS"

  /// The UI of an agent.
  /// - Parameter verifiesClients: whether the HTTP port asks for a client certificate.
  public init(
    _ configuration: UIConfiguration, files: UIFiles, region: String, enforcesACLs: Bool, verifiesClients: Bool = false,
    hasTLS: Bool = false
  ) {
    self.configuration = configuration
    self.files = files
    let label: JSONValue = [
      "Text": .string(configuration.label.text), "BackgroundColor": .string(configuration.label.backgroundColor),
      "TextColor": .string(configuration.label.textColor),
    ]
    let shown: JSONValue = [
      "Region": .string(region), "ACLEnabled": .bool(enforcesACLs), "ShowCLIHints": .bool(configuration.showsCLIHints),
      "Label": label, "ConsulURL": .string(configuration.consul.url), "VaultURL": .string(configuration.vault.url),
      "VerifiesClients": .bool(verifiesClients), "HasTLS": .bool(hasTLS),
    ]
    settings = JSON.text(shown, pretty: false)
  }

  /// What answers a request for `/` or below `/ui`; nil for any other path.
  public func handling(of request: HTTPRequest) -> HTTPHandling? {
    let segments = request.target.segments
    guard segments.first == "ui" || segments == [""] else { return nil }
    return .onPool { respond(to: request) }
  }

  func respond(to request: HTTPRequest) -> HTTPResponse {
    guard request.method == .get || request.method == .head else {
      return .text("Invalid method", status: .methodNotAllowed, headers: ["Allow": "GET, HEAD"])
    }
    let path = request.target.segments.dropFirst()
    if path.isEmpty {
      let query: String = request.query.items.isEmpty ? "" : "?" + request.query.encoded
      return HTTPResponse(status: .temporaryRedirect, headers: ["Location": "/ui/" + query])
    }
    var response = content(named: path.joined(separator: "/"), for: request)
    response.headers["Content-Security-Policy"] = configuration.policyHeader
    response.headers["X-Content-Type-Options"] = "nosniff"
    // Addresses hold names of jobs, and one-time tokens.
    response.headers["Referrer-Policy"] = "same-origin"
    if response.headers["Cache-Control"] == nil { response.headers["Cache-Control"] = "no-cache" }
    return response
  }

  private func content(named name: String, for request: HTTPRequest) -> HTTPResponse {
    guard configuration.enabled else {
      return .text("The web UI is disabled on this agent. To enable it, set ui { enabled = true } and restart.\n")
    }
    if name.hasPrefix("assets/") || name == "licenses.txt" { return file(named: name, for: request) }
    guard let page = files.find("index.html", false)?.bytes else {
      return .text(
        "This serai was built without the web UI. Build it with `make build` or `make release`.\n", status: .notFound)
    }
    if name == "settings.json" { return .text(settings, headers: ["Content-Type": "application/json"]) }
    // Every other address is a page, which the browser makes of the same document.
    let parts = String(decoding: page, as: UTF8.self).split(separator: "\"", omittingEmptySubsequences: false)
    let filled: [String] = parts.map { $0 == Self.settingsPlaceholder ? percentEncoded(settings) : String($0) }
    return .text(filled.joined(separator: "\""), headers: ["Content-Type": "text/html; charset=utf-8"])
  }

  private func file(named name: String, for request: HTTPRequest) -> HTTPResponse {
    guard let (bytes, isCompressed) = files.find(name, request.acceptsGzip) else {
      return .text("The web UI has no such file. If the agent was upgraded, reload the page.", status: .notFound)
    }
    var headers: HTTPHeaders = ["Content-Type": Self.mediaType(of: name)]
    if isCompressed {
      headers["Content-Encoding"] = "gzip"
      headers["Vary"] = "Accept-Encoding"
    }
    // Their names hold a hash of their contents.
    if name.hasPrefix("assets/") { headers["Cache-Control"] = "public, max-age=31536000, immutable" }
    return HTTPResponse(headers: headers, bytes: bytes)
  }

  private static func mediaType(of name: String) -> String {
    switch name.split(separator: ".").last {
    case "js": "text/javascript; charset=utf-8"
    case "css": "text/css; charset=utf-8"
    case "svg": "image/svg+xml"
    default: "text/plain; charset=utf-8"
    }
  }
}
