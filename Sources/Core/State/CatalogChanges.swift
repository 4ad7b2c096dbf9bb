public import Codec
public import Model

/// The records that some log entries have touched, as far as the catalog is made of them.
public struct CatalogChanges: Sendable {
  private var allocations: Set<Identifier> = []
  private var nodes: Set<Identifier> = []
  private var intentions: [Shared<Intention>] = []
  /// The nodes on which an allocation has ended.
  public private(set) var vacatedNodes: Set<Identifier> = []

  /// None.
  public init() {}

  /// Whether nothing was touched.
  public var isEmpty: Bool { allocations.isEmpty && nodes.isEmpty && intentions.isEmpty && vacatedNodes.isEmpty }

  /// Adds those of an entry.
  public mutating func add(_ changes: Changes) {
    let hasServices: Bool = changes.tables.contains(.catalog) || changes.tables.contains(.services)
    for record in changes.records {
      switch record {
      case .allocation(let row), .allocationRemoved(let row):
        // Its `drainingPorts` open and close while it has no service.
        if hasServices || !row.value.ports.isEmpty { allocations.insert(row.value.id) }
        if row.value.isClientTerminal { vacatedNodes.insert(row.value.nodeID) }
      case .node(let row), .nodeRemoved(let row): nodes.insert(row.value.id)
      case .row(let row) where row.table == .intentions:
        if let intention = row.row(of: IntentionTable.self) { intentions.append(intention) }
      default: break
      }
    }
  }

  /// Calls `body` with the topic and the key of each row that may differ between the states before and after; perhaps repeatedly.
  public func forEachRow(from old: StateReader, to new: StateReader, _ body: (CatalogTopic, String) -> Void) {
    for row in intentions { body(CatalogTopic(.intentions, row.value.destination), row.value.source) }
    for id in allocations { Self.forEachRow(from: old.allocation(id)?.value, to: new.allocation(id)?.value, body) }
    for id in nodes {
      let (before, after): (Node?, Node?) = (old.node(id)?.value, new.node(id)?.value)
      for case let node? in [before, after] {
        for kind in [CatalogTopic.Kind.node, .nodes, .clients] { body(CatalogTopic(kind, node.name), id.description) }
        body(CatalogTopic(.datacenters), node.datacenter)
      }
      guard before.map(CatalogNode.init) != after.map(CatalogNode.init) else { continue }
      for allocation in new.allocations(onNode: id) { Self.forEachRow(from: nil, to: allocation.value, body) }
    }
  }

  private static func forEachRow(
    from old: StoredAllocation?, to new: StoredAllocation?, _ body: (CatalogTopic, String) -> Void
  ) {
    guard let allocation = new ?? old else { return }
    let (id, node): (String, String) = (allocation.id.description, allocation.nodeID.description)
    let (before, after): ([OfferedService], [OfferedService]) = (old?.catalogServices ?? [], new?.catalogServices ?? [])
    body(CatalogTopic(.peers, allocation.jobKey.namespace), id)
    for name in (old?.unlistedNames ?? []) + (new?.unlistedNames ?? []) { body(CatalogTopic(.service, name), id) }
    // A row of `names` costs all instances of its service, and a check does not alter it.
    let hasSameTags: Bool = before.elementsEqual(after) { $0.name == $1.name && $0.tags == $1.tags }
    for service in after.differing(from: before) {
      body(CatalogTopic(.service, service.name), id)
      body(CatalogTopic(.offers, node), id)
      for name in service.meshServices { body(CatalogTopic(.mesh, name), id) }
      if hasSameTags { continue }
      body(CatalogTopic(.hosts, service.name), node)
      body(CatalogTopic(.names), service.name.lowercased())
    }
    let listed: [OfferedService] = (new?.listedServices ?? []).differing(from: old?.listedServices ?? [])
    for service in listed + (new?.services ?? []).differing(from: old?.services ?? []) {
      body(CatalogTopic(.registry, allocation.jobKey.namespace), service.name)
      body(CatalogTopic(.registrations, allocation.jobKey.namespace + "/" + service.name), id)
    }
  }
}
