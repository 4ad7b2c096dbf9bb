internal import ACL
internal import Async
internal import Codec
internal import Locks
internal import Log
internal import State
internal import Telemetry
internal import Transport

/// How far a leader has copied the authoritative region.
public struct ReplicationStatus: Sendable, Equatable {
  /// The authoritative region's index up to which everything is copied; 0 before the first success.
  public var index: UInt64 = 0
  /// Why the last attempt failed; empty if it did not.
  public var problem: String = ""
}

/// A follower asks its leader to answer when it has copied this index of the authoritative region.
struct ReplicationWait: Record {
  var index: UInt64 = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Index", &index) }
}

/// The leader of every region but the authoritative one copies that one's namespaces, node pools and ACLs.
public final class Replication: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  private let regions: Regions
  private let acl: ACLEndpoints
  private let replication: Mutex<ReplicationStatus> = Mutex(ReplicationStatus())
  private let replicationToken: Mutex<String>
  private let copied: Signal = Signal()

  init(base: ServerBase, regions: Regions, acl: ACLEndpoints) {
    (self.base, self.regions, self.acl) = (base, regions, acl)
    replicationToken = Mutex(base.configuration.acl.replicationToken)
    if authoritativeRegion != configuration.region { publish(ReplicationStatus()) }
  }

  /// How long the authoritative region holds a request while nothing changes. A server there that is cut off from its leader
  /// notices that only at the end of it.
  private static let replicationWait: Nanoseconds = .seconds(10)
  /// How long a write waits for its own copy.
  private static let copyTimeout: Duration = .seconds(2)

  /// Nil on a server that does not copy: a follower, or any in the authoritative region.
  public var replicationStatus: ReplicationStatus? {
    raftStatus.isLeading && authoritativeRegion != configuration.region ? replication.withLock { $0 } : nil
  }

  /// Replaces `acl.replication_token`.
  public func setReplicationToken(_ token: String) { replicationToken.withLock { $0 = token } }

  /// Waits briefly until this region has copied a write of the authoritative one, so that its author can use it here at once.
  public func waitForCopy(of index: UInt64) async {
    if raftStatus.isLeading { return await waitAsLeaderForCopy(of: index) }
    guard case .there(let leader)? = try? await leaderPlace(until: .now) else { return }
    var request = ReplicationWait()
    request.index = index
    // The write has been made, whatever becomes of this.
    _ = try? await leader.call(method: ServerRPC.waitForCopy, body: Binary.encode(request), timeout: Self.copyTimeout)
  }

  func waitAsLeaderForCopy(of index: UInt64) async {
    await copied.wait(for: Self.copyTimeout) { (replicationStatus?.index ?? .max) >= index }
  }

  /// The leader's work.
  ///
  /// A restore of this region starts it afresh. The request that is waiting then describes records that are gone, so its
  /// answer would not remove the deleted tokens that the snapshot has brought back.
  func keepReplicating() async {
    while !Task.isCancelled {
      let restoredAt = reader.restoredAt

      await withDiscardingTaskGroup { group in
        group.addTask { await self.replicateUntilCancelled() }
        await waitForRestore(after: restoredAt)
        group.cancelAll()
      }
    }
  }

  /// Also returns when the task is cancelled.
  private func waitForRestore(after restoredAt: UInt64) async {
    // A restore wakes every waiter, whatever it watches.
    while reader.restoredAt == restoredAt, !Task.isCancelled {
      _ = await reader(watching: [], deadline: now + .hours(1)) { $0.restoredAt != restoredAt }
    }
  }

  private func replicateUntilCancelled() async {
    let logger: Logger = logger.named("replication", ["authoritative_region": authoritativeRegion])
    var index: UInt64 = 0
    var previous: ReplicationAnswer?
    while !Task.isCancelled {
      let before: ReplicationStatus = replication.withLock { $0 }
      do {
        index = try await replicate(after: index, previous: &previous)
        if before.index == 0 || !before.problem.isEmpty { logger.info("replicating from the authoritative region") }
      } catch {
        if Task.isCancelled { break }
        let problem: String = (error as? RPCError)?.message ?? "\(error)"
        if before.problem != problem {
          logger.warn("failed to replicate; this region goes on with what it has", ["error": problem])
        }
        publish(ReplicationStatus(index: before.index, problem: problem))
        index = 0
        previous = nil
        // Keeps a region that fails at once from being asked in a tight loop.
        await sleep(for: .milliseconds(500))
      }
    }
    publish(ReplicationStatus())
  }

  private func publish(_ status: ReplicationStatus) {
    replication.withLock { $0 = status }
    Metrics.gauge("federation.replication.failing").set(status.problem.isEmpty ? 0 : 1)
    copied.notify()
  }

  /// One round: asks what differs, and writes that.
  /// - Parameter previous: the last complete answer, which this updates.
  /// - Returns: the index to wait from, or 0 to ask again at once.
  private func replicate(after index: UInt64, previous: inout ReplicationAnswer?) async throws -> UInt64 {
    var request = ReplicationRequest()
    (request.token, request.includesACLs) = (replicationToken.withLock { $0 }, configuration.acl.isEnabled)
    request.digests = ReplicaContents(reader, includingACLs: request.includesACLs).digests
    request.index = index
    let answer: ReplicationAnswer = try await regions.ask(
      region: authoritativeRegion, RegionRPC.replicate, request,
      timeout: .nanoseconds(Self.replicationWait.count) + Self.requestTimeout * 2)
    let state: StateReader = reader
    let own = ReplicaContents(state, includingACLs: request.includesACLs)
    let change = own.change(after: answer, previous: previous, in: state)
    if let change { _ = try await core.propose(.replication(change)) }
    if !answer.isPartial { previous = answer }
    publish(ReplicationStatus(index: answer.isPartial ? replication.withLock { $0.index } : answer.index))
    return change == nil ? max(answer.index, 1) : 0
  }

  // MARK: In the authoritative region

  func answerReplication(_ request: ReplicationRequest) async throws(ServerError) -> ReplicationAnswer {
    guard authoritativeRegion == configuration.region else {
      throw ServerError(
        .invalid,
        "region \"\(configuration.region)\" copies region \"\(authoritativeRegion)\": set the same "
          + "server.authoritative_region on all servers")
    }
    // Copying no policies and tokens would remove all that the other region has.
    guard configuration.acl.isEnabled || !request.includesACLs else {
      throw ServerError(
        .invalid, "region \"\(configuration.region)\" has ACLs off: set acl.enabled in all regions or in none")
    }
    if request.index > 0 {
      try await requireReplicationRight(request.token)
      _ = await reader(watching: ReplicaContents.tables.map(WatchKey.table), deadline: now + Self.replicationWait) {
        state in ReplicaContents.tables.contains { state.index(of: $0) > request.index }
      }
    }
    // An old state would bring a deleted token back.
    try await confirmRead(isConsistent: false)
    try await requireReplicationRight(request.token)
    let state: StateReader = reader
    var answer = ReplicaContents(state, includingACLs: request.includesACLs).answer(to: request.digests)
    answer.index = state.index
    answer.restoredAt = state.restoredAt
    return answer
  }

  private func requireReplicationRight(_ token: String) async throws(ServerError) {
    guard configuration.acl.isEnabled, (try? await acl.caller(withBearer: token))?.rights.isManagement != true else {
      return
    }
    throw ServerError(
      .permissionDenied,
      "acl.replication_token is \(token.isEmpty ? "not set" : "not valid"): it must be the secret of a management token of "
        + "region \"\(configuration.region)\"")
  }
}
