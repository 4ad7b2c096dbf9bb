internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import State

/// What lets the web UI follow a large cluster over one connection and with small answers. Nomad has none of them.
let dashboardRoutes: [Route] = [
  // The index of each table's last change. One blocking query here stands for one on every list.
  Route([.get], "/v1/status/indexes", .server, .public) { request, context in
    let (state, index) = try await request.read(context, watching: Table.allCases.map { .table($0) }) { state in
      Table.allCases.reduce(1) { max($0, state.index(of: $1)) }
    }
    let indexes: [String: UInt64] = Dictionary(
      uniqueKeysWithValues: Table.allCases.map { (String(describing: $0), state.index(of: $0)) })
    return try request.json(indexes, headers: request.indexHeaders(index))
  },
  Route([.get], "/v1/nodes/usage", .server, .cluster(.nodeRead)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.nodes), .table(.allocations)]) {
      max($0.index(of: .nodes), $0.index(of: .allocations))
    }
    return try request.json(state.nodes.map { NodeUsage(of: $0.key, in: state) }, headers: request.indexHeaders(index))
  },
  Route([.get], "/v1/acl/token/self/rights", .server, .anyone()) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.namespaces)]) { $0.index(of: .namespaces) }
    return try request.json(summary(of: request.caller.rights, request, state), headers: request.indexHeaders(index))
  }.onlyWithACLs(),
]

/// The capabilities that a caller has on the cluster, in each namespace that it knows, and on the variable in the query.
private func summary(of rights: Rights, _ request: APIRequest, _ state: StateReader) -> JSONValue {
  func list(_ isHeld: (Capability) -> Bool) -> JSONValue {
    .array(Capability.allCases.filter(isHeld).map { .string($0.rawValue) })
  }
  var namespaces = JSONObject()
  for name in state.namespaces.map({ $0.value.value.name }) {
    let hasVariables: Bool = rights.mayHaveVariables(in: name)
    guard hasVariables || rights.knows(.namespace, name) else { continue }
    // Variables are granted by path, so here they mean "on some path".
    namespaces[name] = list { capability in
      capability.scope == .variables
        ? hasVariables && rights.allowsAnywhere(capability)
        : capability.scope == .namespace && rights.allows(capability, on: name)
    }
  }
  let path: String = request.query["path"] ?? ""
  return [
    "Management": .bool(rights.isManagement), "Namespaces": .object(namespaces),
    "Cluster": list { $0.scope?.hasNames == false && rights.allows($0) },
    "Variables": list {
      !path.isEmpty && $0.scope == .variables && rights.allows($0, on: request.namespace, path: path)
    },
  ]
}

/// What the allocations on one node hold together.
private struct NodeUsage: Record {
  var id: Identifier = .none
  var allocations: Int = 0
  var cpu: Int = 0
  var memory: Int = 0
  var disk: Int = 0

  init() {}

  init(of node: Identifier, in state: StateReader) {
    id = node
    for allocation in state.allocations(onNode: node) where allocation.value.holdsResources {
      let demand: Demand = allocation.value.demand
      allocations += 1
      cpu += Int(demand.cpu)
      memory += Int(demand.memory)
      disk += Int(demand.disk)
    }
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Allocations", &allocations)
    v.field(3, "CPU", &cpu)
    v.field(4, "MemoryMB", &memory)
    v.field(5, "DiskMB", &disk)
  }
}
