public import Codec
public import Model

/// The instance that owns a disk. The keys of one job lie together.
public struct DiskKey: Hashable, Comparable, Sendable {
  /// The instance's job.
  public let job: JobKey
  /// Its group.
  public let group: Name
  /// As `InstanceDisk.index`.
  public let index: Int
  /// As `InstanceDisk.scope`.
  public let scope: Identifier

  /// The key of an instance.
  public init(_ job: JobKey, group: String, index: Int, scope: Identifier) {
    self.job = job
    self.group = Name(group)
    self.index = index
    self.scope = scope
  }

  /// The key of a disk.
  public init(_ disk: InstanceDisk) {
    self.init(JobKey(disk.namespace, disk.jobID), group: disk.group, index: disk.index, scope: disk.scope)
  }

  /// The key of the instance that claims a host volume.
  init(_ claim: HostVolumeClaim) {
    self.init(JobKey(claim.namespace, claim.jobID), group: claim.taskGroupName, index: claim.allocIndex, scope: .none)
  }

  /// The key of an allocation's instance. A system job's canary runs in the place of the instance, and so has its disk.
  public init(_ allocation: StoredAllocation) {
    let canaryScope: Identifier = allocation.deploymentStatus?.canary == true ? allocation.deploymentID : .none
    let scope: Identifier = allocation.job.value.runsOnEveryNode ? allocation.nodeID : canaryScope
    self.init(allocation.jobKey, group: allocation.groupName, index: Int(allocation.nameIndex), scope: scope)
  }

  /// By job, group, index and scope.
  public static func < (left: DiskKey, right: DiskKey) -> Bool {
    (left.job, left.group, left.index, left.scope) < (right.job, right.group, right.index, right.scope)
  }
}

/// Sticky and migrating disks by instance.
enum DiskTable: RecordTable {
  typealias Row = Shared<InstanceDisk>
  typealias Item = InstanceDisk

  static let id: Table = .disks
  static let name: String = "Disks"
  static let snapshotTag: Int = 53
  static var rows: WritableKeyPath<StateTables, OrderedTable<DiskKey, Row>> { \.disks }

  static func key(of row: Row) -> DiskKey { DiskKey(row.value) }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension StateReader {
  /// The disks of a job's instances, by group and index.
  public func disks(ofJob job: JobKey) -> [InstanceDisk] {
    let first: DiskKey = .init(job, group: "", index: .min, scope: .none)
    return disks.from(first).prefix { $0.key.job == job }.map(\.value.value)
  }
}
