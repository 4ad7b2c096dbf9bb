internal import Model
internal import Net

/// The addresses of the cluster's clients and servers, which a policy's wide entries leave closed. Pure.
struct ClusterAddresses: Sendable {
  static let topics: [CatalogTopic] = [CatalogTopic(.clients), CatalogTopic(.servers)]

  /// That of the reading which they come from.
  let index: UInt64
  let addresses: Set<IPAddress>

  /// - Parameter records: those of `topics`.
  init(_ records: [CatalogRecords], index: UInt64) {
    let ofAgents: [String] = records.flatMap(\.instances).flatMap { [$0.service.address, $0.node.address] }
    let ofNodes: [String] = records.flatMap(\.registrations).map(\.address)

    self.index = index
    addresses = Set((ofAgents + ofNodes).compactMap { IPAddress($0) })
  }
}
