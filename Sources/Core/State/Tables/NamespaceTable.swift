import Codec
import Model

/// Namespaces by name.
enum NamespaceTable: RecordTable {
  typealias Row = Shared<Namespace>
  typealias Item = Namespace

  static let id: Table = .namespaces
  static let name: String = "Namespaces"
  static let snapshotTag: Int = 2
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.namespaces }

  static func key(of row: Row) -> Name { Name(row.value.name) }

  static func index(_ row: Row, in state: inout State) {
    state.meter(row.value)
    if row.value.serviceNames.isEmpty, !row.value.isConfined { return }
    let patterns = row.value.serviceNames.map { $0.lowercased() }
    state.reader.listedNames.set(.init(patterns: patterns, isConfined: row.value.isConfined), of: row.value.name)
    state.touchedListings.append(key(of: row))
  }

  static func unindex(_ row: Row, in state: inout State) {
    state.reader.quotaUse.remove(key(of: row))
    state.reader.listedNames.set(nil, of: row.value.name)
    state.touchedListings.append(key(of: row))
  }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) { keys.insert(.namespace(row.value.name)) }
}

extension WatchKey {
  /// One namespace.
  public static func namespace(_ name: String) -> WatchKey { .row(.namespaces, namespace: "", name: name) }
}
