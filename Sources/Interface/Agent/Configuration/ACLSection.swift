internal import Codec
internal import Server

/// The `acl` block.
struct ACLSection: Record {
  /// Nil if no file or flag says.
  var enabled: Bool?
  var tokenTTL: Nanoseconds = .seconds(30)
  var policyTTL: Nanoseconds = .seconds(30)
  var roleTTL: Nanoseconds = .seconds(30)
  var tokenMinExpirationTTL: Nanoseconds = .minutes(1)
  var tokenMaxExpirationTTL: Nanoseconds = .hours(24)
  var replicationToken: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enabled", &enabled)
    v.field(2, "TokenTTL", &tokenTTL)
    v.field(3, "PolicyTTL", &policyTTL)
    v.field(4, "RoleTTL", &roleTTL)
    v.field(5, "TokenMinExpirationTTL", &tokenMinExpirationTTL)
    v.field(6, "TokenMaxExpirationTTL", &tokenMaxExpirationTTL)
    v.field(135, "ReplicationToken", &replicationToken)
  }

  /// How long a client keeps what a server said of a token. One answer holds the token, its roles and its policies.
  var cacheLifetime: Nanoseconds { min(tokenTTL, policyTTL, roleTTL) }

  /// What is wrong with the block.
  var problems: [String] {
    var found: [String] = []
    if min(cacheLifetime, tokenMinExpirationTTL) < .zero { found.append("acl: a TTL must not be negative") }
    if tokenMinExpirationTTL > tokenMaxExpirationTTL {
      found.append("acl: token_min_expiration_ttl must not be longer than token_max_expiration_ttl")
    }
    return found
  }

  /// The block as a server takes it.
  func configuration(serverPath: String) -> ACLConfiguration {
    var result = ACLConfiguration()
    result.isEnabled = enabled == true
    result.isOpen = enabled == false
    result.replicationToken = replicationToken
    (result.minimumTokenLifetime, result.maximumTokenLifetime) = (tokenMinExpirationTTL, tokenMaxExpirationTTL)
    result.bootstrapResetPath = serverPath + "/acl-bootstrap-reset"
    return result
  }
}
