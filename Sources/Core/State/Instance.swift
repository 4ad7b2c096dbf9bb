public import Codec
public import Model

/// One index of a group, or its work on one node. Allocations come and go as it is replaced, and this record says which part each
/// of them plays. Only a plan writes it.
public struct Instance: Record {
  /// Tells the instances of one group apart.
  public struct Place: Record, Hashable, Comparable {
    /// The number in the names of its allocations.
    public var index: Int = 0
    /// None unless the job runs on every node.
    public var node: Identifier = .none
    /// A service's canary runs beside the instance with the same index.
    public var isCanary: Bool = false

    /// The first instance of a service.
    public init() {}

    /// A place, whether or not it has an instance.
    public init(index: Int, node: Identifier = .none, isCanary: Bool = false) {
      self.index = index
      self.node = node
      self.isCanary = isCanary
    }

    /// The place that an allocation runs, or is to take over. For a canary it is the place that a promotion gives it.
    public init(of allocation: StoredAllocation) {
      self.init(
        index: Int(allocation.nameIndex), node: allocation.job.value.runsOnEveryNode ? allocation.nodeID : .none)
    }

    /// Canaries first, then by node and index.
    public static func < (left: Place, right: Place) -> Bool {
      if left.isCanary != right.isCanary { return left.isCanary }
      return left.node == right.node ? left.index < right.index : left.node < right.node
    }

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Index", &index)
      v.field(2, "Node", &node)
      v.field(3, "Canary", &isCanary)
    }
  }

  /// Who took an instance down. Whose fault that was, no server can observe.
  public enum Standing: String, ClosedText {
    case sound
    /// It has failed by itself.
    case fallen
    /// The servers have taken it down, and it has not been available since.
    case owed
  }

  /// The one change of an instance that is under way.
  public struct Ticket: Record {
    /// What the change is for.
    public enum Cause: String, ClosedText {
      case update, move, restart, value
      /// A disconnected copy is back.
      case `return`
    }

    /// How far the change is.
    public enum Phase: String, ClosedText {
      /// The successor is a standby.
      case preparing
      /// Holder and successor both run.
      case overlapping
      /// The holder has yet to become available.
      case trial
    }

    /// What the change is for.
    public var cause: Cause = .update
    /// How far it is.
    public var phase: Phase = .preparing
    /// When the successor is late; zero for never.
    public var deadline: Timestamp = .zeroValue
    /// Whether a failure of the trial says anything about what is tried.
    public var counts: Bool = false

    /// An update that is being prepared.
    public init() {}

    /// A ticket without a deadline.
    public init(_ cause: Cause, _ phase: Phase, counts: Bool = false) {
      self.cause = cause
      self.phase = phase
      self.counts = counts
    }

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Cause", &cause)
      v.field(2, "Phase", &phase)
      v.field(3, "Deadline", &deadline)
      v.field(4, "Counts", &counts)
    }
  }

  /// How far ahead `retryAt` can be.
  public static let longestRetryDelay: Nanoseconds = .minutes(8)

  /// Which instance of its group it is.
  public var place: Place = .init()
  /// The allocation that is the instance. It stays so after its end, until another is placed.
  public var holder: Identifier = .none
  /// A standby, or an overlapping copy.
  public var successor: Identifier = .none
  /// Earlier holders whose nodes are not heard, and may yet report on them.
  public var away: [Identifier] = []
  /// Earlier holders and successors that have not ended.
  public var leaving: [Identifier] = []
  /// Nil while no change is under way.
  public var ticket: Ticket?
  /// Who took it down, if anybody.
  public var standing: Standing = .sound
  /// The last version with which it was available. A system job's canary does not count before its promotion.
  public var goodVersion: UInt64?
  /// The reschedulings that its `reschedule` block counts, oldest first.
  public var failures: [RescheduleEvent] = []
  /// The nodes on which successors have failed, oldest first.
  public var failedTries: [Identifier] = []
  /// No further successor is placed before this.
  public var retryAt: Timestamp = .zeroValue
  /// The last search for a holder found no node.
  public var isUnplaced: Bool = false
  /// It is no longer wanted. The record goes when its allocations have ended.
  public var isRetired: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// An instance that has had no allocation.
  public init(at place: Place) { self.place = place }

  /// All allocations that it names.
  public var allocations: [Identifier] { [holder, successor].filter { !$0.isNone } + away + leaving }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Place", &place)
    v.field(2, "Holder", &holder)
    v.field(3, "Successor", &successor)
    v.field(4, "Away", &away)
    v.field(5, "Leaving", &leaving)
    v.field(6, "Ticket", &ticket)
    v.field(7, "Standing", &standing)
    v.field(8, "GoodVersion", &goodVersion)
    v.field(9, "Failures", &failures)
    v.field(10, "FailedTries", &failedTries)
    v.field(11, "RetryAt", &retryAt)
    v.field(12, "Unplaced", &isUnplaced)
    v.field(13, "Retired", &isRetired)
  }
}
