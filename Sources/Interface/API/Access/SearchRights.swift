internal import Model

/// Who may search for what.
enum SearchRights {
  /// What each context needs: any one of the capabilities. Any other context needs a management token.
  private static let capabilities: [String: [Capability]] = [
    "jobs": [.readJob], "groups": [.readJob], "services": [.readJob], "tasks": [.readJob],
    "commands": [.readJob],
    "classes": [.readJob], "allocs": [.readJob], "evals": [.readJob], "deployment": [.readJob],
    "scaling_policy": [.listScalingPolicies, .readJob], "nodes": [.nodeRead], "node_pools": [.nodePoolRead],
    "namespaces": Capability.allCases.filter { $0.scope == .namespace }, "vars": [.variableList],
    "volumes": [.csiListVolume, .csiReadVolume, .listJobs, .readJob], "host_volumes": [.hostVolumeRead],
    "plugins": [.pluginList], "quotas": [.quotaRead],
  ]

  /// The wanted contexts that the caller may search, each with a request whose `includes` follows its rights there.
  /// - Throws: a 403 if there is none, unless the search is for all.
  static func permitted(_ wanted: [String], isForAll: Bool, _ request: APIRequest) throws(APIError) -> [(
    name: String, request: APIRequest
  )] {
    let permitted: [(name: String, request: APIRequest)] = wanted.compactMap { name in
      let needed: [Capability] = capabilities[name] ?? [.management]
      var narrowed: APIRequest = request
      narrowed.listedCapabilities = needed.filter { $0.scope == .namespace }
      return needed.contains(where: request.mayList) ? (name, narrowed) : nil
    }
    if permitted.isEmpty, !isForAll {
      try request.requireToList(anyOf: wanted.first.flatMap { capabilities[$0] } ?? [.management])
    }
    return permitted
  }
}
