public import Codec

/// Where a client keeps dynamic host volumes and finds their plugins.
public struct HostVolumeSettings: Sendable, Equatable {
  /// `host_volumes_dir`; empty for a folder in the state directory.
  public var directory: String = ""
  /// `host_volume_plugin_dir`; empty for no external plugins.
  public var pluginDirectory: String = ""
  /// `gc_volumes_on_node_gc`.
  public var areCollectedWithNode: Bool = false

  /// The defaults.
  public init() {}
}

/// A block `client { fingerprint "env_aws" { … } }`.
public struct FingerprinterSettings: Record {
  /// `env_aws`, `env_gce` or `env_azure`.
  public var name: String = ""
  /// The pause between attempts at the start.
  public var retryInterval: Nanoseconds = .seconds(2)
  /// Attempts after the first; -1 for any number.
  public var retryAttempts: Int = 2
  /// Whether the agent refuses to start without the cloud's attributes.
  public var exitsOnFailure: Bool = false

  /// Every field at its default.
  public init() {}

  /// The list of fields.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "RetryInterval", &retryInterval)
    v.field(3, "RetryAttempts", &retryAttempts)
    v.field(4, "ExitOnFailure", &exitsOnFailure)
  }
}
