internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import State

/// Who may see which events.
enum EventRights {
  /// What each topic needs. Any other topic needs a management token.
  private static let capabilities: [String: Capability] = [
    "Allocation": .readJob, "Deployment": .readJob, "Evaluation": .readJob, "Job": .readJob, "Service": .readJob,
    "Node": .nodeRead, "NodeDrain": .nodeRead, "NodePool": .nodePoolRead, "Operator": .operatorRead,
    "HostVolume": .hostVolumeRead, "CSIVolume": .csiReadVolume, "CSIPlugin": .pluginRead,
    "Variable": .variableList, "JobHealth": .readJob,
  ]

  /// Whether a caller may see an event.
  static func allows(_ event: Event, _ rights: Rights, in state: StateReader) -> Bool {
    // The server may still have the events of a deleted namespace of this name, with the jobs of another team.
    let created: UInt64 = state.namespace(event.namespace)?.value.createIndex ?? 0
    if event.index < created, !rights.isManagement { return false }

    let capability: Capability = capabilities[event.topic] ?? .management
    if capability.scope == .variables { return rights.allows(capability, on: event.namespace, path: event.key) }
    return rights.allows(capability, on: capability.scope == .nodePool ? event.key : event.namespace)
  }

  /// Subscribing needs the right to each topic that is named, and to some topic for `*`.
  static let subscription: Right = .checked { request, _ in
    let named: [String] = request.query.all("topic").map { $0.cut(atFirst: ":")?.before ?? $0 }
    for topic in named.isEmpty ? ["*"] : named {
      let needed: [Capability] =
        topic == "*"
        ? Set(capabilities.values).sorted { $0.rawValue < $1.rawValue } : [capabilities[topic] ?? .management]
      try request.requireToList(anyOf: needed)
    }
  }
}
