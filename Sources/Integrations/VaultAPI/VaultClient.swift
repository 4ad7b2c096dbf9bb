internal import Codec
internal import HTTP

/// Sends requests to one Vault cluster.
public final class VaultClient: Sendable {
  /// What it was made from.
  public let configuration: VaultConfiguration
  private let base: String
  private let http: HTTPClient

  private static let longestBody: Int = 32 << 20

  /// Sends nothing yet.
  public init(_ configuration: VaultConfiguration) throws(VaultError) {
    let (base, settings) = try configuration.connection()
    (self.configuration, self.base, http) = (configuration, base, HTTPClient(configuration: settings))
  }

  /// Sends a request, and again to the active node if a standby redirects it.
  /// - Returns: nil for the 404 of a GET.
  @discardableResult public func send(_ request: VaultRequest) async throws(VaultError) -> VaultResponse? {
    let encoded = try request.encoded(base: base, defaultNamespace: configuration.namespace)
    let result: (status: HTTPStatus, headers: HTTPHeaders, body: [UInt8])
    do throws(HTTPClientError) {
      var response = try await http.request(encoded)
      if let next = Self.redirected(encoded, response.status, response.headers) {
        response = try await http.request(next)
      }
      result = (response.status, response.headers, try await response.bytes(upTo: Self.longestBody))
    } catch {
      throw VaultError(error.message)
    }
    return try Self.decoded(request, result.status, result.headers, result.body)
  }

  /// The same on the calling thread, which it blocks: for a command.
  @discardableResult public func perform(_ request: VaultRequest) throws(VaultError) -> VaultResponse? {
    let encoded = try request.encoded(base: base, defaultNamespace: configuration.namespace)
    var result: HTTPClient.Result
    do throws(HTTPClientError) {
      result = try HTTPClient.perform(encoded, configuration: http.configuration, maxBytes: Self.longestBody)
      if let next = Self.redirected(encoded, result.status, result.headers) {
        result = try HTTPClient.perform(next, configuration: http.configuration, maxBytes: Self.longestBody)
      }
    } catch {
      throw VaultError(error.message)
    }
    return try Self.decoded(request, result.status, result.headers, result.body)
  }

  /// A token never follows from https to http.
  private static func redirected(
    _ request: HTTPClientRequest, _ status: HTTPStatus, _ headers: HTTPHeaders
  ) -> HTTPClientRequest? {
    guard status == .temporaryRedirect, let location = headers["Location"],
      location.hasPrefix("https://") || location.hasPrefix("http://") && request.url.hasPrefix("http://")
    else { return nil }
    var next = request
    next.url = location
    return next
  }

  private static func decoded(
    _ request: VaultRequest, _ status: HTTPStatus, _ headers: HTTPHeaders, _ body: [UInt8]
  ) throws(VaultError) -> VaultResponse? {
    let json: JSONObject? = (try? JSON.decode(JSONValue.self, from: body, limits: .request))?.objectValue
    if status == .notFound, request.method == .get {
      // A proxy's 404 must not pass for a missing secret or an empty list. That of a deleted version has data.
      if json?.members.contains(where: { ["errors", "data", "warnings"].contains($0.key) }) == true { return nil }
      throw VaultError("\(request) answered 404, and not as Vault does: check the address")
    }
    guard status.isSuccess else { throw VaultError(request, status: status.rawValue, headers: headers, body: body) }
    var response = VaultResponse()
    response.isNoContent = status == .noContent
    if response.isNoContent { return response }
    guard let json else {
      throw VaultError("\(request) gave an answer that is not Vault's: check the address")
    }
    response.json = json
    response.keepSpelling(of: body)
    return response
  }
}
