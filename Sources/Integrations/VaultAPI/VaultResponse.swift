public import Codec

/// The envelope in which Vault answers.
public struct VaultResponse: Record {
  /// The whole body; empty for a 204.
  public var json: JSONObject = JSONObject()
  /// `data` with its numbers as Vault spelled them, if it has any that are no 64-bit integers.
  public var spelling: JSONValue?

  /// Whether the status was 204. It is not stored.
  var isNoContent: Bool = false

  /// An empty one.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "JSON", &json)
    v.field(2, "Spelling", &spelling)
  }

  /// The secret.
  public var data: JSONObject { json["data"]?.objectValue ?? JSONObject() }
  /// The token that a login or its like has made.
  public var token: String? { json["auth"]?["client_token"]?.stringValue.flatMap { $0.isEmpty ? nil : $0 } }
  /// The name by which `token` can be revoked; nil for a batch token.
  public var accessor: String? { json["auth"]?["accessor"]?.stringValue.flatMap { $0.isEmpty ? nil : $0 } }
  /// Nil for a secret without a lease.
  public var leaseID: String? { json["lease_id"]?.stringValue.flatMap { $0.isEmpty ? nil : $0 } }
  /// How long the token or the lease lasts; zero for no limit. Without either it is a hint when to read again.
  public var lifetime: Nanoseconds { lease("lease_duration")?.seconds ?? .zero }
  /// Whether that can be extended.
  public var isRenewable: Bool { lease("renewable") == true && lifetime > .zero }

  /// - Parameter body: the text that `json` was read from.
  mutating func keepSpelling(of body: [UInt8]) {
    func hasFloat(_ value: JSONValue) -> Bool {
      if case .double = value { return true }
      return (value.arrayValue ?? value.objectValue?.members.map(\.value) ?? []).contains(where: hasFloat)
    }
    if hasFloat(.object(data)) { spelling = (try? JSON.spelling(of: body, limits: .request))?["data"] }
  }

  private func lease(_ key: String) -> JSONValue? { token == nil ? json[key] : json["auth"]?[key] }
}
