import Codec
import Model

/// Dynamic host volumes by id.
enum HostVolumeTable: RecordTable {
  typealias Row = Shared<DynamicHostVolume>
  typealias Item = DynamicHostVolume

  static let id: Table = .hostVolumes
  static let name: String = "HostVolumes"
  static let snapshotTag: Int = 43
  static let eventTopic: StaticString? = "HostVolume"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.hostVolumes }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}

  static func index(_ row: Row, in state: inout State) {
    guard let node = row.value.destination else { return }
    State.insert(row.value.id, &state.reader.hostVolumesByDestination, node)
    state.bookVolumes(on: node)
  }

  static func unindex(_ row: Row, in state: inout State) {
    guard let node = row.value.destination else { return }
    State.remove(row.value.id, &state.reader.hostVolumesByDestination, node)
    state.bookVolumes(on: node)
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    let volume: DynamicHostVolume = row.value
    return EventSubject(
      key: volume.id.description, namespace: volume.namespace,
      filterKeys: [volume.id.description, volume.name, volume.pluginID],
      record: volume)
  }
}

/// The claims on host volumes by id.
enum HostVolumeClaimTable: RecordTable {
  typealias Row = Shared<HostVolumeClaim>
  typealias Item = HostVolumeClaim

  static let id: Table = .hostVolumeClaims
  static let name: String = "HostVolumeClaims"
  static let snapshotTag: Int = 44
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.hostVolumeClaims }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}

  static func index(_ row: Row, in state: inout State) {
    State.insert(row.value.id, &state.reader.hostVolumeClaimsByInstance, DiskKey(row.value))
  }

  static func unindex(_ row: Row, in state: inout State) {
    State.remove(row.value.id, &state.reader.hostVolumeClaimsByInstance, DiskKey(row.value))
  }
}
