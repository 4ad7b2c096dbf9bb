public import Codec
internal import Isolation
internal import Linux

/// The network that the client has set up for a task. The default is the host's network with the host's files.
public struct TaskNetwork: Equatable, Sendable {
  /// Path of the network namespace that the task joins; nil for the host's.
  public var namespacePath: String?
  /// The host name that the task sees; nil for the host's.
  public var hostname: String?
  /// A file of the host that the task sees as `/etc/hosts`; nil leaves what its root has.
  public var hostsFile: String?
  /// A file with the lines of `hostsFile` that the containers of the group share and may edit; nil for a copy of the task's own.
  public var sharedHostsFile: String?
  /// A file of the host that the task sees as `/etc/resolv.conf`; nil leaves what its root has.
  public var resolverFile: String?
  /// Copies of those two where the host has links, by their paths in the task.
  public var linkedFiles: [String: String] = [:]

  /// The host's network.
  public init() {}
}

extension Sandbox {
  /// Puts the task into its network. Call it before the job's own mounts are added, so that those win.
  mutating func joinNetwork(of task: TaskStart) {
    if task.hasNoNetwork {
      namespaces.insert(.network)
      networkGroup = task.allocationID.description
    } else {
      networkNamespace = task.network.namespacePath
    }
    if let name = task.network.hostname {
      namespaces.insert(.uts)
      hostname = name
    }
    for (file, target) in [(task.network.hostsFile, "/etc/hosts"), (task.network.resolverFile, "/etc/resolv.conf")] {
      guard let file else { continue }
      namespaces.insert(.mount)
      mounts.append(.bind(file, at: target, readOnly: true))
    }
    guard root != nil else { return }
    mounts += task.network.linkedFiles.sorted { $0.key < $1.key }.map { .bind($0.value, at: $0.key, readOnly: true) }
  }
}

/// What a task's `config` block asks of the network. The client sets it up and answers with a `TaskNetwork`.
public struct TaskNetworkRequest: Equatable, Sendable {
  /// Which network namespace the task runs in.
  public enum Mode: Equatable, Sendable {
    /// What the group's `network` block says; the host's network without one.
    case group
    /// The group's if its mode is not `host`; otherwise one of the task's own on the bridge.
    case groupOrBridge
    /// The host's, whatever the group has.
    case host
    /// One of the task's own, whatever the group has: `bridge`, `none` or `cni/<name>`.
    case own(String)
  }

  /// Which network namespace the task runs in.
  public var mode: Mode = .group
  /// Whether `mode` was given as the name of one of Docker's networks. Services then have the task's own address.
  public var isNamed: Bool = false
  /// The IP addresses that the task's own CNI network is to give it; empty for any.
  public var addresses: [String] = []
  /// Labels of the ports that are mapped into a network of the task's own.
  public var ports: [String] = []
  /// Container ports by label, which replace the ports' `to`. These labels are mapped too.
  public var portMap: [String: Int] = [:]
  /// Replaces the group's `hostname`; empty for none.
  public var hostname: String = ""
  /// Replaces `servers` of the group's `dns` block unless it is empty.
  public var dnsServers: [String] = []
  /// Replaces `searches` of the group's `dns` block unless it is empty.
  public var dnsSearches: [String] = []
  /// Replaces `options` of the group's `dns` block unless it is empty.
  public var dnsOptions: [String] = []
  /// More lines for `/etc/hosts`, each `name:address`.
  public var extraHosts: [String] = []
  /// Whether the task's root is an image. It then always gets `/etc/hosts` and `/etc/resolv.conf`, and outside the host's
  /// network a host name of its own.
  public var hasImageRoot: Bool = false

  /// The group's network, unchanged.
  public init() {}
}

extension TaskDriver {
  /// See `TaskDriver`.
  public func networkRequest(_ config: JSONObject) throws(DriverError) -> TaskNetworkRequest { TaskNetworkRequest() }
}
