public import Codec

/// The call by which a new server trades its token for the cluster's keys.
public enum Enrolment {
  /// `Request` → `Answer`, over TLS, at the server that made the token.
  public static let method: String = "Server.Enrol"
  /// The refusal of a check.
  public static let revocation: String = "the token was revoked"

  /// What the new server shows.
  public struct Request: Record {
    /// A server's join token.
    public var token: String = ""
    /// Random and secret. Only a request with the same value can use the token again.
    public var attempt: Identifier = .none
    /// Only asks whether a token of any role was revoked. The answer is empty.
    public var isCheck: Bool = false

    /// Every field empty.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Token", &token)
      v.field(2, "Attempt", &attempt)
      v.field(3, "IsCheck", &isCheck)
    }
  }

  /// The keys that servers share.
  public struct Answer: Record {
    /// `ClusterCA.key`.
    public var caKey: Blob = Blob()
    /// The gossip key ring, the primary key first; empty if gossip is not encrypted.
    public var gossipKeys: [Blob] = []

    /// Every field empty.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "CAKey", &caKey)
      v.field(2, "GossipKeys", &gossipKeys)
    }
  }
}
