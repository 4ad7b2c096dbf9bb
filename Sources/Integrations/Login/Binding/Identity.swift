public import Codec
public import Model

/// What an auth method's claim mappings take from verified claims, and selectors look at.
public struct Identity: Record {
  /// `value.NAME`. A claim that is missing has no entry.
  public var values: [String: String] = [:]
  /// `list.NAME`.
  public var lists: [String: [String]] = [:]

  /// An identity without attributes.
  public init() {}

  /// Applies the mappings.
  /// - Throws: `LoginError` for a mapped claim that is an object.
  public init(claims: JSONObject, config: AuthMethodConfig) throws(LoginError) {
    // Sorted, so that of two claims mapped to one name the same one always wins.
    for (claim, name) in config.claimMappings.sorted(by: { $0.key < $1.key }) {
      guard let value = Self.find(claim, in: claims) else { continue }
      values[name] = value.arrayValue == nil ? try Self.text(value, of: claim) : JSON.text(value)
    }
    for (claim, name) in config.listClaimMappings.sorted(by: { $0.key < $1.key }) {
      guard let value = Self.find(claim, in: claims) else { continue }
      for element in value.arrayValue ?? [value] where element != .null {
        lists[name, default: []].append(try Self.text(element, of: claim))
      }
    }
  }

  /// The names that selectors use.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "value", &values)
    var object = JSONObject()
    for (name, list) in lists.sorted(by: { $0.key < $1.key }) { object[name] = .array(list.map(JSONValue.string)) }
    v.field(2, "list", &object)
  }

  /// A claim by its name, or by a JSON pointer (RFC 6901) if that begins with a slash.
  private static func find(_ claim: String, in claims: JSONObject) -> JSONValue? {
    guard claim.utf8.first == UInt8(ascii: "/") else { return claims[claim].flatMap { $0 == .null ? nil : $0 } }
    var value: JSONValue? = .object(claims)
    for part in claim.split(atASCII: "/", omittingEmptySubsequences: false).dropFirst() {
      if let elements = value?.arrayValue {
        value = Int(part).flatMap { elements.indices.contains($0) ? elements[$0] : nil }
      } else {
        value = value?[unescaped(part)]
      }
    }
    return value == .null ? nil : value
  }

  private static func unescaped(_ part: Substring) -> String {
    let pieces = part.split(atASCII: "~", omittingEmptySubsequences: false)
    return pieces.dropFirst().reduce(String(pieces.first ?? "")) { text, piece in
      text + (piece.first == "1" ? "/" + piece.dropFirst() : piece.first == "0" ? "~" + piece.dropFirst() : "~" + piece)
    }
  }

  private static func text(_ value: JSONValue, of claim: String) throws(LoginError) -> String {
    switch value {
    case .string(let text): return text
    case .bool, .int, .double, .null: return JSON.text(value)
    case .array, .object:
      throw LoginError(
        .invalid, "claim \"\(claim)\" is not a string, number or boolean: map one of its parts with a JSON pointer")
    }
  }
}
