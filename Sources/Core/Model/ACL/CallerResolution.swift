public import Codec

extension ClientRPC {
  /// `ResolveCallerRequest` → `ResolveCallerResponse`: a client asks whose token it was shown.
  public static let resolveCaller: String = "ACL.ResolveCaller"
  /// From a server to a client, with nothing. The answer decides whether a WebSocket without a token is handed on.
  public static let checksTokens: String = "Node.ChecksTokens"
  /// Its answer from a client that checks them also where no `acl` block is written. Others answer with nothing.
  public static let checksTokensByDefault: [UInt8] = [1]
}

/// A client's question about the token of a request that it answers itself.
public struct ResolveCallerRequest: Record {
  /// The node that asks.
  public var nodeID: Identifier = .none
  /// That node's secret.
  public var secretID: Identifier = .none
  /// A token's secret or a workload identity; empty for the anonymous caller.
  public var bearer: String = ""
  /// Unless 0, the answer waits until something about tokens has changed after this index.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Bearer", &bearer)
    v.field(4, "Index", &index)
  }
}

/// Who the caller is. With neither a token nor a workload, it is anonymous.
public struct ResolveCallerResponse: Record {
  /// The token, without its secret.
  public var token: ACLToken?
  /// The workload.
  public var workload: Workload?
  /// All policies that apply.
  public var policies: [ACLPolicy] = []
  /// The index to wait from.
  public var index: UInt64 = 0
  /// Why the bearer is not valid; empty if it is.
  public var refusal: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Token", &token)
    v.field(2, "Workload", &workload)
    v.field(3, "Policies", &policies)
    v.field(4, "Index", &index)
    v.field(5, "Refusal", &refusal)
  }
}

/// Answer of `GET /v1/acl/can`.
public struct ACLDecision: Record {
  /// Whether the caller has the capability.
  public var isAllowed: Bool = false
  /// The rule that decides, as it begins in a policy; empty if none matches.
  public var rule: String = ""
  /// The policies whose rule decides.
  public var policies: [String] = []
  /// The same as a sentence.
  public var reason: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allowed", &isAllowed)
    v.field(2, "Rule", &rule)
    v.field(3, "Policies", &policies)
    v.field(4, "Reason", &reason)
  }
}
