public import Codec

/// What one node has of a dynamic host volume or of an instance's disk. Servers ask for it, and never store it.
public struct DataCopy: Record {
  /// How much of the data the node has.
  public enum Condition: String, ClosedText {
    /// The node has not answered.
    case unknown
    /// The node has no record of the data.
    case absent
    /// A transfer to this node has not finished, and no task has written here.
    case partial
    /// The node has all of the data.
    case complete
    /// A complete volume that was taken out of use for a move. The move's target may have newer data.
    case withdrawn
    /// A disk in the directory of an allocation that the node still has.
    case inAllocation
    /// The node should have the volume, but cannot offer it. `problem` says why.
    case unusable
  }

  /// The volume's id, or for a disk the id of the allocation that had this copy.
  public var id: Identifier = .none
  /// The node that was asked. The server fills it in.
  public var nodeID: Identifier = .none
  /// That node's name.
  public var nodeName: String = ""
  /// How much of the data the node has.
  public var condition: Condition = .unknown
  /// The directory on the node.
  public var path: String = ""
  /// Why the copy is unusable.
  public var problem: String = ""
  /// What its files take on disk; nil if that has not been measured.
  public var usedBytes: Int64?
  /// Where the node has sent the data.
  public var handOver: HandOver?
  /// The node's own record of a volume.
  public var volume: DynamicHostVolume?
  /// The instance that a rescued disk belongs to.
  public var disk: InstanceDisk?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A copy of which nothing else is known yet.
  public init(_ id: Identifier, _ condition: Condition) {
    self.id = id
    self.condition = condition
  }

  /// Whether an operator may choose it as the copy that counts.
  public var isWhole: Bool { condition == .complete || condition == .withdrawn }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "NodeID", &nodeID)
    v.field(3, "NodeName", &nodeName)
    v.field(4, "Condition", &condition)
    v.field(5, "Path", &path)
    v.field(6, "Problem", &problem)
    v.field(7, "UsedBytes", &usedBytes)
    v.field(8, "HandOver", &handOver, .binaryOnly)
    v.field(9, "Volume", &volume, .binaryOnly)
    v.field(10, "Disk", &disk)
  }
}

/// A node's note of where it has sent a volume or a disk. The note outlives the node's own copy.
public struct HandOver: Record {
  /// Of a server to a node, with the note to keep. An operator has chosen a rescued disk of that node.
  public static let method: String = "Data.NoteHandOver"

  /// The `DataCopy.id` on the sending node.
  public var source: Identifier = .none
  /// The `DataCopy.id` on the receiving node. A volume keeps its id.
  public var target: Identifier = .none
  /// The receiving node.
  public var nodeID: Identifier = .none
  /// The index of the servers' last restore when the note was written.
  public var restoredAt: UInt64 = 0
  /// Whether an operator has declared the hand-over.
  public var isChosen: Bool = false
  /// When the note was written.
  public var time: Timestamp = .zeroValue

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A note that has not been written yet.
  public init(of source: Identifier, to target: Identifier, on node: Identifier) {
    self.source = source
    self.target = target
    nodeID = node
  }

  /// Whether the note overrules the servers' record of a disk.
  ///
  /// A disk's note is written when a transfer begins. The servers know how each transfer since their last restore has ended, so
  /// if they still name the sender, that transfer has failed.
  public func overrulesServers(restoredAt index: UInt64) -> Bool { isChosen || restoredAt != index }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Source", &source)
    v.field(2, "Target", &target)
    v.field(3, "NodeID", &nodeID)
    v.field(4, "RestoredAt", &restoredAt)
    v.field(5, "Chosen", &isChosen)
    v.field(6, "Time", &time)
  }
}

/// A server's question for a node's copies, which is answered with a `DataCopyList`.
public struct DataCopyRequest: Record {
  /// Of a server to a node.
  public static let method: String = "Data.Copies"
  /// The node attribute that counts its rescued disks, so that servers ask only the nodes that have some.
  public static let rescuedDisksAttribute: String = "unique.storage.rescued_disks"
  /// The node attribute with the index of the last restore that the node has heard of. A record that has it lists the volumes
  /// that this restore has made the servers forget.
  public static let restoreAttribute: String = "unique.storage.restored_at"

  /// The copy that is wanted; none for all of the node's copies.
  public var id: Identifier = .none
  /// Whether the node is to fill in `usedBytes`.
  public var measures: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Measures", &measures)
  }
}

/// The copies on one node, or in the API the copies of one volume.
public struct DataCopyList: Record {
  /// For a volume, the copy on its recorded node comes first.
  public var copies: [DataCopy] = []
  /// Why the volume is unavailable and what to do, one sentence each.
  public var advice: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Copies", &copies, .emptyCollection)
    v.field(2, "Advice", &advice, .emptyCollection)
  }
}
