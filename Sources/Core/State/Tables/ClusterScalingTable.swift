import Codec
public import Model

/// What the autoscaler has done to pools of nodes, by the name of the policy.
enum ClusterScalingTable: RecordTable {
  typealias Row = Shared<ClusterScaling>
  typealias Item = ClusterScaling

  static let id: Table = .clusterScalings
  static let name: String = "ClusterScalings"
  static let snapshotTag: Int = 45
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.clusterScalings }

  static func key(of row: Row) -> Name { Name(row.value.policy) }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension StateReader {
  /// The record of a cluster policy; nil until it has had an event.
  public func clusterScaling(_ policy: String) -> ClusterScaling? { clusterScalings[Name(policy)]?.value }
}
