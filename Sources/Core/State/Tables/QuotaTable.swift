public import Codec
public import Model

/// The log entry that writes or deletes a quota.
public struct QuotaChange: Record {
  /// Of a deletion, only the name counts.
  public var quota: QuotaSpec = QuotaSpec()
  /// Whether it is deleted.
  public var isDeletion: Bool = false

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Quota", &quota)
    v.field(2, "IsDeletion", &isDeletion)
  }
}

/// Quotas by name.
enum QuotaTable: RecordTable {
  typealias Row = Shared<QuotaSpec>
  typealias Item = QuotaSpec

  static let id: Table = .quotas
  static let name: String = "Quotas"
  static let snapshotTag: Int = 52
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.quotas }

  static func key(of row: Row) -> Name { Name(row.value.name) }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension State {
  mutating func apply(_ payload: QuotaChange, _ changes: inout Changes) {
    if payload.isDeletion { return remove(Name(payload.quota.name), from: QuotaTable.self, &changes) }
    copy([payload.quota], into: QuotaTable.self, &changes)
  }
}
