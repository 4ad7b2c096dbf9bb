/// How a node enforces `ephemeral_disk`, which decides how much of its space an allocation takes.
///
/// Each byte is counted once. The servers book the disks of allocations, with their overhead, until the allocation has ended and
/// no instance keeps its data. They book a volume from the decision to create or move it until its node lists it. The node offers
/// its free space, less its headroom, plus what is in use of those bookings. Everything else, such as images and the volumes that
/// it lists, therefore lowers its offer. One registration ends a volume's booking and lowers the offer.
///
/// A backup or a restore is booked while it is in progress. What it has written so far may count twice for that time.
///
/// A stored node may have no policy until it registers again. Overhead and kept disks are then not booked on it.
package struct DiskPolicy: Equatable, Sendable {
  /// What holds a disk to its size.
  package enum Mechanism: String, Sendable {
    case image
    case projectQuota = "project_quota"
    /// The node has neither, and can only measure.
    case measurement
  }

  /// The MB that a node offers to volumes. Without it, volumes and allocations share one offer.
  package static let volumeSpaceAttribute: String = "unique.storage.volumes_mb"

  private static let mechanismAttribute: String = "serai.disk.mechanism"
  private static let enforcedAttribute: String = "serai.disk.enforced"

  /// The node's offer to volumes, if they do not share the space of its allocations.
  package static func separateVolumeSpaceMB(of node: Node) -> Int? {
    node.attributes[volumeSpaceAttribute].flatMap { Int($0) }.map { max($0, 0) }
  }

  private let mechanism: Mechanism
  /// Otherwise only strict namespaces have enforced sizes.
  private let enforcesAll: Bool

  package init(_ mechanism: Mechanism, enforcesAll: Bool) {
    self.mechanism = mechanism
    self.enforcesAll = enforcesAll
  }

  package init?(of node: Node) {
    guard let mechanism = node.attributes[Self.mechanismAttribute].flatMap(Mechanism.init) else { return nil }
    self.init(mechanism, enforcesAll: node.attributes[Self.enforcedAttribute] == "true")
  }

  package func describe(_ node: inout Node) {
    node.attributes[Self.mechanismAttribute] = mechanism.rawValue
    node.attributes[Self.enforcedAttribute] = String(enforcesAll)
  }

  /// Returns the MB that a volume takes when it is created or has been moved here.
  package func spaceMB(of volume: DynamicHostVolume) -> Int {
    guard let geometry = volume.geometry else { return Int(UInt32(clamping: volume.move?.sizeMB ?? 0)) }
    return Int(UInt32(clamping: geometry.limitBytes >> 20)) + Int(overheadMB(of: geometry, isStrict: true))
  }

  /// Returns the MB that a disk takes beyond its declared size, for its logs and its file system.
  package func overheadMB(of geometry: DiskGeometry, isStrict: Bool) -> Int32 {
    guard enforcesAll || isStrict, mechanism != .measurement else { return 0 }

    let bytes = mechanism == .image ? geometry.imageBytes : geometry.projectBytes
    let megabyte: UInt64 = 1 << 20
    return Int32(clamping: (bytes - geometry.limitBytes + megabyte - 1) / megabyte)
  }
}
