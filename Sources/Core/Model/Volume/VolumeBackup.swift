public import Codec

/// The `backup` block of a dynamic host volume.
public struct VolumeBackupPolicy: Record {
  /// The value of `to` that keeps backups on another node.
  public static let node: String = "node"

  /// The time from the start of one backup to the start of the next.
  public var every: Nanoseconds = .zero
  /// How many backups stay.
  public var keep: Int = 0
  /// `node`, or `s3://bucket/prefix`.
  public var to: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Every", &every)
    v.field(2, "Keep", &keep)
    v.field(3, "To", &to)
  }

  /// The S3 address; empty if the backups go to a node.
  public var bucket: String { to == Self.node ? "" : to }

  mutating func canonicalize() {
    if every == .zero { every = .hours(1) }
    if keep == 0 { keep = 24 }
    if to.isEmpty { to = Self.node }
  }

  var problems: [String] {
    var found: [String] = []
    if every < .seconds(1) || every > .hours(24 * 366) { found.append("backup.every must be from 1s to a year") }
    // The volume's record lists them all.
    if !(1...500).contains(keep) { found.append("backup.keep must be from 1 to 500") }
    if to != Self.node, BucketAddress(to) == nil {
      found.append("backup.to must be \"node\" or an address such as \"s3://bucket/prefix\"")
    }
    return found
  }
}

/// The parts of `s3://bucket/prefix`. Neither needs escaping in a URL.
package struct BucketAddress: Equatable, Sendable {
  private static let scheme: String = "s3://"

  package let bucket: String
  /// Empty, or it ends with a slash.
  package let prefix: String

  package init?(_ text: String) {
    guard text.hasPrefix(Self.scheme), text.utf8.count <= 512 else { return nil }

    let segments = text.dropFirst(Self.scheme.count).split(separator: "/")
    let arePlain = segments.allSatisfy { segment in
      !segment.hasPrefix(".") && segment.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }
    guard arePlain, let first = segments.first else { return nil }

    bucket = String(first)
    prefix = segments.dropFirst().map { "\($0)/" }.joined()
  }
}

/// A complete and durable copy of a volume at one moment.
public struct VolumeBackup: Record {
  /// Chosen by the leader.
  public var id: Identifier = .none
  /// The volume that it was made of.
  public var volumeID: Identifier = .none
  /// It has every write from before this time, by the leader's clock.
  public var time: Timestamp = .zeroValue
  /// The node that has it; none if it is in a bucket.
  public var nodeID: Identifier = .none
  /// The S3 address below which it lies; empty if it is on a node.
  public var bucket: String = ""
  /// What its files take when they are restored.
  public var sizeBytes: Int64 = 0
  /// It is the data that a restore has replaced, which stays until an operator deletes it.
  public var isReplacedData: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "VolumeID", &volumeID)
    v.field(3, "Time", &time)
    v.field(4, "NodeID", &nodeID)
    v.field(5, "Bucket", &bucket)
    v.field(6, "SizeBytes", &sizeBytes)
    v.field(7, "ReplacedData", &isReplacedData)
  }
}

/// A backup or a restore in progress. It is in the volume's record, so a new leader carries on with it.
public struct VolumeTransfer: Record {
  /// Begins the volume's `transferProblem` after a restore. The problem of the next backup can follow a good restore at once.
  public static let restoreFailure: String = "the restore has failed"

  /// Also the id of the backup that it makes, which for a restore is that of the replaced data.
  public var id: Identifier = .none
  /// When it began.
  public var time: Timestamp = .zeroValue
  /// The node that does the work: it gets the backup or the restored volume, or writes to the bucket.
  public var target: Identifier = .none
  /// The S3 address that a backup goes to; empty if it stays on `target`.
  public var bucket: String = ""
  /// The backup that is restored; nil while one is made.
  public var restoring: VolumeBackup?
  /// The index of the servers' last restore when it began. A snapshot must not bring a transfer back.
  public var restoredAt: UInt64 = 0
  /// The disk space that is booked for it on `target`.
  public var sizeMB: Int = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Time", &time)
    v.field(3, "TargetNodeID", &target)
    v.field(4, "Bucket", &bucket)
    v.field(5, "Restoring", &restoring)
    v.field(6, "RestoredAt", &restoredAt, .binaryOnly)
    v.field(290, "SizeMB", &sizeMB, .omitEmpty)
  }
}

/// A backup with the settings of its volume. It lies beside the data and is written last, so it marks the backup as complete.
public struct BackupManifest: Record {
  /// Of a server to a node → `BackupManifests`: the backups of `volume`'s name and namespace, on the node or in `backup.bucket`.
  public static let listMethod: String = "HostVolume.ListBackups"
  /// Of a server to a node → `BackupManifests`, which is empty.
  public static let deleteMethod: String = "HostVolume.DeleteBackup"
  /// Of a server to the target of a transfer, with the `DynamicHostVolume` → `HostVolumeOutcome`. It may be repeated.
  public static let transferMethod: String = "HostVolume.Transfer"
  /// The attribute of the nodes that have these methods.
  public static let attribute: String = "serai.volume_backups"

  /// The backup.
  public var backup: VolumeBackup = .init()
  /// Enough to create the volume in a cluster that has never had it.
  public var volume: DynamicHostVolume = .init()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Leaves out what the volume's record says of other backups.
  public init(_ backup: VolumeBackup, of volume: DynamicHostVolume) {
    self.backup = backup
    self.volume = volume
    self.volume.backups = []
    self.volume.transfer = nil
    self.volume.transferProblem = ""
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Backup", &backup)
    v.field(2, "Volume", &volume)
  }
}

/// A node's answer about backups.
public struct BackupManifests: Record {
  /// In any order.
  public var manifests: [BackupManifest] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Manifests", &manifests) }
}

extension DynamicHostVolume {
  /// The newest backup that would survive the loss of the volume's node.
  public var newestBackup: VolumeBackup? { backups.last { !$0.isReplacedData && $0.nodeID != nodeID } }

  /// The time since `newestBackup`, or without one since the volume was created.
  public func backupAge(at now: Timestamp) -> Nanoseconds {
    now - (newestBackup?.time ?? Timestamp(nanoseconds: createTime))
  }

  /// Whether two backups in a row have been missed, or a move or a restore has put the volume beside all its backups.
  public func isBackupLate(at now: Timestamp) -> Bool {
    if newestBackup == nil, backups.contains(where: { !$0.isReplacedData }) { return true }
    return backup.map { backupAge(at: now) > $0.every + $0.every } ?? false
  }

  package var usesBackups: Bool { backup != nil || transfer != nil || !backups.isEmpty || !transferProblem.isEmpty }
}
