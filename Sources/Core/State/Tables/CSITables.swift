public import Codec
public import Model

/// What identifies a CSI volume: its namespace and its id.
public typealias CSIVolumeKey = JobKey

/// What identifies a claim. The claims of one volume lie together.
public struct CSIClaimKey: Hashable, Sendable, Comparable {
  /// The volume.
  public let volume: CSIVolumeKey
  /// The allocation.
  public let allocation: Identifier

  /// The key of an allocation's claim on a volume.
  public init(_ volume: CSIVolumeKey, _ allocation: Identifier) {
    (self.volume, self.allocation) = (volume, allocation)
  }

  /// By volume, then allocation.
  public static func < (left: CSIClaimKey, right: CSIClaimKey) -> Bool {
    left.volume == right.volume ? left.allocation < right.allocation : left.volume < right.volume
  }
}

extension CSIClaim {
  /// Its key in the state.
  public var key: CSIClaimKey { CSIClaimKey(CSIVolumeKey(namespace, volumeID), allocationID) }
}

/// What must be known of a plugin while none of its tasks runs. The rest is read from nodes and jobs.
public struct StoredCSIPlugin: Record {
  /// Its id, name, version and indexes.
  public var plugin: CSIPlugin = CSIPlugin()
  /// Whether a controller must attach its volumes. Assumed until an expected controller has answered.
  public var needsAttach: Bool = false
  /// Whether a controller has ever answered.
  public var hasSeenController: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Plugin", &plugin)
    v.field(2, "NeedsAttach", &needsAttach)
    v.field(3, "HasSeenController", &hasSeenController)
  }
}

/// CSI volumes by namespace and id.
enum CSIVolumeTable: RecordTable {
  typealias Row = Shared<StoredCSIVolume>
  typealias Item = StoredCSIVolume

  static let id: Table = .csiVolumes
  static let name: String = "CSIVolumes"
  static let snapshotTag: Int = 36
  static let eventTopic: StaticString? = "CSIVolume"
  static var rows: WritableKeyPath<StateTables, OrderedTable<CSIVolumeKey, Row>> { \.csiVolumes }

  static func key(of row: Row) -> CSIVolumeKey { row.value.key }

  static func index(_ row: Row, in state: inout State) {
    state.changeUsers(of: row.value.volume.pluginID) { $0.volumes += 1 }
  }

  static func unindex(_ row: Row, in state: inout State) {
    state.changeUsers(of: row.value.volume.pluginID) { $0.volumes -= 1 }
  }

  static func withoutSecrets(_ row: Row) -> Row? {
    var stored: StoredCSIVolume = row.value
    (stored.sealed, stored.hasMountFlags) = (nil, false)
    return Shared(stored)
  }

  static func printed(_ row: Row) -> any FieldValue { row.value.volume }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) { keys.insert(.csiVolume(row.value.key)) }

  static func eventSubject(of row: Row) -> EventSubject? {
    let volume: CSIVolume = row.value.volume
    return EventSubject(
      key: volume.id, namespace: volume.namespace, filterKeys: [volume.id, volume.name, volume.pluginID], record: volume
    )
  }
}

/// Claims by volume and allocation, indexed by node.
enum CSIClaimTable: RecordTable {
  typealias Row = Shared<CSIClaim>
  typealias Item = CSIClaim

  static let id: Table = .csiClaims
  static let name: String = "CSIClaims"
  static let snapshotTag: Int = 37
  static var rows: WritableKeyPath<StateTables, OrderedTable<CSIClaimKey, Row>> { \.csiClaims }

  static func key(of row: Row) -> CSIClaimKey { row.value.key }

  static func index(_ row: Row, in state: inout State) {
    state.reader.csiClaimsByNode.modify(row.value.nodeID, initial: OrderedTable()) { keys in
      keys.set(row.value.key, StateReader.Nothing())
      return true
    }
  }

  static func unindex(_ row: Row, in state: inout State) {
    state.reader.csiClaimsByNode.modify(row.value.nodeID, initial: OrderedTable()) { keys in
      keys.remove(row.value.key)
      return !keys.isEmpty
    }
  }

  static func withoutSecrets(_ row: Row) -> Row? {
    // Some plugins put credentials for the node there.
    var claim: CSIClaim = row.value
    claim.publishContext = [:]
    return Shared(claim)
  }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) { keys.insert(.csiVolume(row.value.key.volume)) }
}

/// CSI plugins by id.
enum CSIPluginTable: RecordTable {
  typealias Row = Shared<StoredCSIPlugin>
  typealias Item = StoredCSIPlugin

  static let id: Table = .csiPlugins
  static let name: String = "CSIPlugins"
  static let snapshotTag: Int = 38
  static let eventTopic: StaticString? = "CSIPlugin"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.csiPlugins }

  static func key(of row: Row) -> Name { Name(row.value.plugin.id) }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func printed(_ row: Row) -> any FieldValue { row.value.plugin }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.plugin.id, filterKeys: [row.value.plugin.id], record: row.value.plugin)
  }
}

extension WatchKey {
  /// One CSI volume and its claims.
  public static func csiVolume(_ key: CSIVolumeKey) -> WatchKey {
    .row(.csiVolumes, namespace: key.namespace, name: key.id)
  }
}
