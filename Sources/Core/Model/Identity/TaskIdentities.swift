public import Codec

extension WorkloadIdentity {
  /// The name of the identity that every task has.
  public static let defaultName: String = "default"
  /// The audience of tokens for the cluster's own API.
  public static let clusterAudience: String = "nomadproject.io"
  /// The node attribute of clients that give tasks their identities.
  public static let nodeAttribute: String = "nomad.workload_identity"
  /// The lifetime of a token for another system, unless `ttl` says otherwise.
  public static let defaultTTL: Nanoseconds = .hours(1)

  /// Whether the task gets to see the token.
  public var isExposed: Bool { env || file }

  /// Whether this member of `JobTask.allIdentities`, or a service's identity, needs `defaultTTL`. Only the cluster's own API knows
  /// when an allocation has ended, so any other system would accept a token without an expiry for ever.
  public var lacksTTL: Bool { ttl == .zero && (audience.isEmpty || audience.contains { $0 != Self.clusterAudience }) }
}

extension JobTask {
  /// The default identity, declared or not, and then the named ones.
  public var allIdentities: [WorkloadIdentity] {
    var own: WorkloadIdentity = identity ?? WorkloadIdentity()
    own.name = WorkloadIdentity.defaultName
    if !own.audience.contains(WorkloadIdentity.clusterAudience) {
      own.audience.append(WorkloadIdentity.clusterAudience)
    }
    return [own] + (identities ?? [])
  }
}

extension Job {
  /// The job that its identities name: dispatched and periodic jobs have those of their parent.
  public var identityID: String { parentID.flatMap { !$0.isEmpty && id.hasPrefix($0 + "/") ? $0 : nil } ?? id }
}

extension TaskGroup {
  /// Whether tokens are signed for its allocations.
  public var usesIdentities: Bool {
    services.contains { $0.identity != nil }
      || tasks.contains { task in
        task.identity?.isExposed == true || task.identities?.isEmpty == false
          || task.services.contains { $0.identity != nil }
      }
  }
}

extension Vault {
  /// The name of the cluster, `default` unless the block names one.
  public var clusterName: String { cluster.isEmpty ? "default" : cluster }
  /// The name of the identity that the task logs in with.
  public var identityName: String { "vault_" + clusterName }

  /// What the node attributes about a cluster begin with.
  public static func attributePrefix(of cluster: String) -> String {
    cluster == "default" ? "vault." : "vault.\(cluster)."
  }
}
