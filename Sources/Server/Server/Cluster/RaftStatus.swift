internal import Async
public import Codec
internal import Locks
internal import Raft
internal import Replica

/// What a server knows of its cluster at one moment.
public struct RaftStatus: Sendable {
  /// One member of the cluster.
  public struct Peer: Sendable {
    /// Its identity; the second half is missing where only an operator named it.
    public let id: Identifier
    /// Where it was reached when it became a member.
    public let address: String
    /// Whether it has a vote that can be counted on: not while the change that gives it one is on its way.
    public let isVoter: Bool
    /// How much of the leader's log it has; known to the leader only.
    public var match: UInt64?
    /// How long ago the leader heard of it, in nanoseconds; known to the leader only.
    public var sinceContact: UInt64?

    var serverID: ServerID { ServerID(id) }
  }

  /// This server.
  public var id: Identifier = .none
  /// Who leads; nil while nobody is known to.
  public var leader: Identifier?
  /// Whether this server leads and takes proposals.
  public var isLeading = false
  /// Whether this server was elected, but is not ready to take proposals yet.
  public var isTakingOver = false
  /// Whether this server is the whole cluster: nobody can have overtaken what it knows.
  public var isAlone = false
  /// Whether all members can store the cluster's id and its CA.
  var supportsClusterTrust: Bool = false
  /// The current term.
  public var term: UInt64 = 0
  /// The last entry of the log.
  public var lastIndex: UInt64 = 0
  /// The term of that entry.
  public var lastTerm: UInt64 = 0
  /// The last entry that is in the newest snapshot; 0 without one.
  public var snapshotIndex: UInt64 = 0
  /// The term of that entry.
  public var snapshotTerm: UInt64 = 0
  /// The last entry that is known to be on a majority's disks.
  public var commitIndex: UInt64 = 0
  /// The last entry that is in the state.
  public var appliedIndex: UInt64 = 0
  /// The members.
  public var peers: [Peer] = []
  /// The index of the entry that made them so.
  public var membershipIndex: UInt64 = 0
  /// Whether a change of the members is going on.
  public var isChanging = false
  /// When the leader was last heard of, or by the leader a majority: nanoseconds of CLOCK_MONOTONIC.
  public var contact: Int64 = 0
  /// Since when nobody is known to lead: nanoseconds of CLOCK_MONOTONIC; nil while somebody is.
  public var leaderless: Int64?
  /// Whether this server was a member and is none any more.
  public var wasTakenOut = false
  /// Whether this server can't write what comes from the leader, and falls behind.
  public var isStorageFull = false
  /// Why this server takes no part, and what to do about it; empty normally.
  public var problem = ""

  static let givenUp =
    "the cluster was recovered without this server, which is waiting to rejoin it: use another server"
  static let takenOut =
    "this server was removed from the cluster: use another one. To add it back, restart its agent and join "
    + "it to the others (`serai server join <address>`)"

  static let blank =
    "this server has no cluster yet and is waiting for bootstrap_expect servers to find each other: start "
    + "the others, or add them with `serai server join <address>`"

  /// Whether this server was never in a cluster.
  var isBlank: Bool { peers.isEmpty && lastIndex == 0 }

  /// The members that have an address now; while none has, those that had it when they became members. A new server may
  /// have the address of one that is gone.
  func members(at address: String, now: (Peer) -> String) -> [Peer] {
    let here = peers.filter { now($0) == address }
    return here.isEmpty ? peers.filter { $0.address == address } : here
  }

  /// What is said to somebody who needs a leader.
  var withoutLeader: String { withoutLeader(because: "") }

  /// What is said where there is more to say when this server lacks nothing.
  func withoutLeader(because reason: String) -> String {
    if !problem.isEmpty || isBlank { return "No cluster leader: \(problem.isEmpty ? Self.blank : problem)" }
    let voters = peers.count { $0.isVoter }
    return "No cluster leader: \(reason)\(voters / 2 + 1) of the \(voters) voters must be able to reach each other: "
      + "start those that `serai server members` shows as failed, and check the logs of the others"
  }

  fileprivate func hasSameRoles(as other: RaftStatus) -> Bool {
    (id, term, leader, isLeading, isTakingOver)
      == (other.id, other.term, other.leader, other.isLeading, other.isTakingOver)
      && (isAlone, isBlank, wasTakenOut, problem) == (other.isAlone, other.isBlank, other.wasTakenOut, other.problem)
      && peers.elementsEqual(other.peers) { $0.id == $1.id && $0.isVoter == $1.isVoter }
  }

  init() {}
}

/// The newest status, for readers on any thread.
final class RaftStatusCache: Sendable {
  private let raftStatus = Mutex(RaftStatus())
  private let leads = Atomic(false)
  /// Tells of a change of the term, the leader, the members or the problem; not of new entries.
  let changes: Signal = Signal()

  var current: RaftStatus { raftStatus.withLock { $0 } }

  /// `RaftStatus.isLeading`, for those who ask a thousand times a second.
  var isLeading: Bool { leads.load(ordering: .relaxed) }

  func publish(_ new: RaftStatus) {
    let hasChanged: Bool = raftStatus.withLock { raftStatus in
      let (contact, hasChanged) = (raftStatus.contact, !new.hasSameRoles(as: raftStatus))
      raftStatus = new
      // Who has led knew the newest until its majority was lost, however long ago it followed somebody.
      raftStatus.contact = max(new.contact, contact)
      return hasChanged
    }
    leads.store(new.isLeading, ordering: .relaxed)
    if hasChanged { changes.notify() }
  }

  /// Runs `work` once in each term in which this server leads, and cancels it when that ends. The next run begins only after the
  /// last one has returned. Returns when the task is cancelled.
  func whileLeading(_ work: @escaping @Sendable () async -> Void) async {
    while await changes.wait(until: { current.isLeading }), !Task.isCancelled {
      let status: RaftStatus = current
      guard status.isLeading else { continue }
      await withDiscardingTaskGroup { group in
        group.addTask(operation: work)
        await changes.wait(until: { !current.isLeading || current.term != status.term })
        group.cancelAll()
      }
    }
  }
}

/// The members as a status shows them, made when they change and not at every turn of the core.
struct ShownMembers {
  private var membership = Membership.none
  fileprivate var peers: [RaftStatus.Peer] = []

  mutating func show(_ new: Membership) {
    if new == membership { return }
    membership = new
    peers = new.members.map { member in
      let place = MemberAddress(member.address)
      return RaftStatus.Peer(
        id: place.id.isNone ? Identifier(high: member.id.rawValue, low: 0) : place.id, address: place.address,
        isVoter: member.role == .voter)
    }
  }
}

extension RaftStatus {
  /// What a replica knows.
  init(_ replica: borrowing Replica, id: Identifier, members: inout ShownMembers, now: Int64) {
    self.id = id
    isLeading = replica.isLeading
    isTakingOver = replica.core.role == .leader && !replica.isLeading
    isAlone = replica.core.decidesAlone
    term = replica.core.term
    (lastIndex, lastTerm) = (replica.core.last.index, replica.core.last.term)
    (snapshotIndex, snapshotTerm) = replica.core.snapshot.map { ($0.position.index, $0.position.term) } ?? (0, 0)
    commitIndex = replica.core.commit
    appliedIndex = replica.applied.index
    membershipIndex = replica.core.membership.index
    isChanging = !replica.core.isMembershipSettled
    members.show(replica.core.dependableMembership)
    peers = members.peers
    for known in replica.core.progress {
      guard let place = peers.firstIndex(where: { $0.serverID == known.id }) else { continue }
      (peers[place].match, peers[place].sinceContact) = (known.match, known.sinceContact)
    }
    leader = replica.core.leader.map { leader in
      peers.first { $0.serverID == leader }?.id ?? Identifier(high: leader.rawValue, low: 0)
    }
    contact = now - Int64(clamping: replica.core.sinceContact)
    problem =
      replica.halt ?? replica.core.quarantine ?? (replica.core.isStorageFull ? "its log disk is full" : "")
    isStorageFull = replica.core.isStorageFull
    wasTakenOut = replica.core.wasTakenOut
    if problem.isEmpty, replica.core.isGivenUp { problem = Self.givenUp }
    if problem.isEmpty, wasTakenOut { problem = Self.takenOut }
  }
}
