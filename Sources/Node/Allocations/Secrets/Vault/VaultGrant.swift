internal import Codec
internal import Lifecycle
internal import VaultAPI

/// A token or a secret from Vault, with the time at which it is renewed or fetched anew.
struct VaultGrant: Record {
  /// Nil if there is no such secret.
  var response: VaultResponse?
  var lease: Lease = Lease()
  /// Whether the next step is a renewal; otherwise it is replaced.
  var isRenewable: Bool = false
  /// Which of the task's tokens it was fetched with, counted from 1.
  var generation: Int = 0
  /// Whether asking again would make another one, so that the next agent has to go on with this one.
  var isGenerated: Bool = false

  /// How often a key-value secret or a list is read again, and a secret that does not exist.
  static let staticInterval: Nanoseconds = .seconds(60)
  static let missingInterval: Nanoseconds = .seconds(3)
  /// The same for any other secret that says nothing about its lifetime.
  static let defaultInterval: Nanoseconds = .minutes(5)

  private static let renewalShare: ClosedRange<Double> = 0.5...0.6
  private static let replacementShare: ClosedRange<Double> = 0.8...0.9

  init() {}

  /// - Parameter isStatic: it is a list, or was read from a key-value engine.
  /// - Parameter defaultLease: what the node has in place of `staticInterval` and `defaultInterval`.
  init(
    _ response: VaultResponse?, isStatic: Bool = false, defaultLease: Nanoseconds? = nil, generation: Int,
    at now: Moment
  ) {
    (self.response, self.generation) = (response, generation)
    func replace(after lifetime: Nanoseconds, share: ClosedRange<Double> = Self.replacementShare) -> Lease {
      Lease(max(lifetime, .seconds(1)), from: now.steady, renewingAfter: share)
    }
    guard let response else {
      lease = replace(after: Self.missingInterval)
      return
    }
    let data = response.data
    let interval: Nanoseconds =
      defaultLease.flatMap { $0 > .zero ? $0 : nil } ?? (isStatic ? Self.staticInterval : Self.defaultInterval)
    isGenerated = !isStatic
    if isLeased {
      isRenewable = response.isRenewable
      let share = isRenewable ? Self.renewalShare : Self.replacementShare
      lease = Lease(response.lifetime, from: now.steady, renewingAfter: share)
    } else if isStatic {
      lease = replace(after: response.lifetime > .zero ? min(response.lifetime, interval) : interval)
    } else if data["certificate"] != nil, let expiration = data["expiration"]?.seconds {
      lease = replace(after: Timestamp(nanoseconds: expiration.count) - now.wall)
    } else if data["secret_id"] != nil, let ttl = data["secret_id_ttl"]?.seconds, ttl > .zero {
      lease = replace(after: ttl)
    } else if data["last_vault_rotation"] != nil || data["rotation_period"] != nil, let ttl = data["ttl"]?.seconds {
      // A static role's password changes when its ttl is over. Vault looks every few seconds, and says 0 meanwhile.
      lease = replace(after: ttl + .seconds(1), share: 1...1)
      isGenerated = false
    } else {
      lease = replace(after: response.lifetime > .zero ? response.lifetime : interval)
    }
  }

  /// Whether Vault revokes it together with the token that fetched it.
  var isLeased: Bool { response?.leaseID != nil || response?.token != nil }

  /// The grant after a renewal; nil if it is so near its maximum TTL that it has to be replaced now.
  func renewed(for lifetime: Nanoseconds, at now: Moment) -> VaultGrant? {
    guard lifetime.count > (response?.lifetime.count ?? 0) / 3 else { return nil }
    var grant = self
    grant.lease = Lease(lifetime, from: now.steady, renewingAfter: Self.renewalShare)
    return grant
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Response", &response)
    v.field(2, "Lease", &lease)
    v.field(3, "IsRenewable", &isRenewable)
    v.field(4, "Generation", &generation)
    v.field(5, "IsGenerated", &isGenerated)
  }
}
