internal import Async
internal import Codec
internal import HTTP

/// Why Vault gave no usable answer.
public struct VaultError: Error, Sendable, Equatable, CustomStringConvertible {
  /// What failed, with Vault's own words. Never a token, or a value that was sent.
  public var description: String
  /// The HTTP status; nil without a response.
  public var status: Int?
  /// What a `Retry-After` header asked for.
  public var retryAfter: Duration?

  /// An error with a status, or without a response.
  public init(_ description: String, status: Int? = nil) { (self.description, self.status) = (description, status) }

  /// Vault has understood the request and refuses it: repeating it as it is will not help.
  public var isRefusal: Bool { [400, 403, 404].contains(status) || isPastMaximumTTL }
  /// A renewal came in the last second of a token or lease. Vault says that with status 500.
  public var isPastMaximumTTL: Bool { status != nil && description.contains("past the max TTL") }
  /// Vault says that the token has expired or was revoked. Versions before 1.16 say only "permission denied".
  public var isInvalidToken: Bool { status == 403 && description.contains("invalid token") }

  init(_ request: VaultRequest, status: Int, headers: HTTPHeaders, body: [UInt8]) {
    let errors = (try? JSON.decode(JSONValue.self, from: body, limits: .request))?["errors"]?.arrayValue ?? []
    var words = errors.compactMap(\.stringValue).joined(separator: "; ")
    let sent = (request.body?.members ?? []).filter { !["role", "lease_id"].contains($0.key) }.map(\.value)
    for secret in [request.token] + Self.texts(in: sent) where secret.utf8.count >= 4 {
      words = words.replacing(secret, with: "[redacted]")
    }
    words = String(words.split(whereSeparator: \.isWhitespace).joined(separator: " ").prefix(300))
    self.init("\(request) answered \(status)" + (words.isEmpty ? "" : ": " + words), status: status)
    retryAfter = RetryAfter.pause(headers["Retry-After"]).map { min($0, .seconds(60)) }
  }

  private static func texts(in values: [JSONValue]) -> [String] {
    values.flatMap { $0.stringValue.map { [$0] } ?? texts(in: $0.objectValue?.members.map(\.value) ?? []) }
  }
}
