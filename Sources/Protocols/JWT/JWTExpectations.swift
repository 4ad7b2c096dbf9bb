public import Codec

/// What the registered claims of a token must say (RFC 7519 §4.1). Times and leeways are in seconds.
public struct JWTExpectations: Sendable {
  /// The time since 1970.
  public var now: Int64
  /// `iss` must be one of these, unless there are none.
  public var issuers: [String] = []
  /// `aud` must contain one of these, unless there are none.
  public var audiences: [String] = []
  /// Whether a token without `exp` is refused.
  public var requiresExpiry: Bool = false
  /// How long a token is accepted after `exp`.
  public var expiryLeeway: Int64 = 0
  /// How long a token is accepted before `nbf`.
  public var notBeforeLeeway: Int64 = 0
  /// Added to both, and how far `iat` may be ahead.
  public var clockSkewLeeway: Int64 = 0

  /// Accepts any token that is valid at that time.
  public init(now: Int64) { self.now = now }

  /// Throws the first claim that does not hold.
  public func check(_ claims: JSONObject) throws(JWTError) {
    // As doubles, times may have fractions and sums cannot overflow.
    let (now, skew) = (Double(now), Double(clockSkewLeeway))
    if let expiry = try Self.time("exp", in: claims) {
      guard now < expiry + Double(expiryLeeway) + skew else { throw .expired(at: Self.whole(expiry)) }
    } else if requiresExpiry {
      throw .missingClaim("exp")
    }
    if let start = try Self.time("nbf", in: claims), now + Double(notBeforeLeeway) + skew < start.rounded(.down) {
      throw .notYetValid(until: Self.whole(start))
    }
    if let issue = try Self.time("iat", in: claims), now + skew < issue.rounded(.down) {
      throw .issuedInFuture(at: Self.whole(issue))
    }
    let issuer = claims["iss"]?.stringValue
    guard issuers.isEmpty || issuer.map({ Self.list(issuers, has: $0) }) == true else {
      throw .wrongIssuer(issuer, expected: issuers)
    }
    let named = Self.audiences(in: claims)
    guard audiences.isEmpty || named.contains(where: { Self.list(audiences, has: $0) }) else {
      throw .wrongAudience(named, expected: audiences)
    }
  }

  /// The `aud` claim, which is one string or a list of them.
  public static func audiences(in claims: JSONObject) -> [String] {
    (claims["aud"].map { $0.arrayValue ?? [$0] } ?? []).compactMap(\.stringValue)
  }

  /// Compares bytes: Swift's `==` takes differently composed characters for the same.
  private static func list(_ texts: [String], has text: String) -> Bool {
    texts.contains { $0.utf8.elementsEqual(text.utf8) }
  }

  private static func time(_ name: String, in claims: JSONObject) throws(JWTError) -> Double? {
    guard let value = claims[name], value != .null else { return nil }
    guard let seconds = value.doubleValue, seconds.isFinite else {
      throw .malformed("its \"\(name)\" claim is not a number")
    }
    return seconds
  }

  private static func whole(_ seconds: Double) -> Int64 {
    Int64(exactly: seconds.rounded(.down)) ?? (seconds < 0 ? .min : .max)
  }
}
