internal import Codec
internal import Log
internal import State
public import Transport

/// What servers ask of the servers of other regions. API requests travel as they do within a region.
enum RegionRPC {
  /// `ReplicationRequest` → `ReplicationAnswer`.
  static let replicate: String = "Region.Replicate"
  /// `RolloutQuery` → `RolloutReport`.
  static let rollouts: String = "Region.Rollouts"
  /// `DeletionQuery` → `DeletionAnswer`.
  static let mayDelete: String = "Region.MayDelete"
}

/// The authoritative region asks whether a namespace or a node pool is in use.
struct DeletionQuery: Record {
  var namespace: String?
  var nodePool: String?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "NodePool", &nodePool)
  }
}

struct DeletionAnswer: Record {
  /// What uses it; empty for nothing.
  var obstacle: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Obstacle", &obstacle) }
}

/// The other regions of the gossip pool, and the ways to them.
public struct Regions: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let regionLinks: RegionLinks

  /// Runs `work` with a connection to a server of another region.
  /// - Parameter isIdempotent: it is run again on another server if the connection is closed under it.
  /// - Throws: what `work` throws, or `.internal` naming the region when that can't be reached.
  public func inRegion<Answer>(
    _ region: String, isIdempotent: Bool, _ work: (RPCConnection) async throws -> Answer
  ) async throws -> Answer {
    // Clients of the API know these words, and the status 500.
    func noPath(_ reason: String) -> ServerError {
      ServerError(.internal, "No path to region \"\(region)\": \(reason)")
    }
    var attemptsLeft: Int = 3
    while true {
      let connection: RPCConnection
      do throws(RPCError) {
        connection = try await regionLinks.connection(to: region)
      } catch {
        throw noPath(error.message)
      }
      do {
        return try await work(connection)
      } catch let error as RPCError {
        let isBroken: Bool = connection.isClosed
        // A server that is starting, or is no member of its cluster, refuses as `unimplemented`.
        guard isBroken || [.unimplemented, .noLeader].contains(error.code) else { throw error }
        regionLinks.avoid(connection, in: region)
        attemptsLeft -= 1
        // Silence has taken seconds already, and more often means the link than the one server.
        let mayRepeat: Bool = isBroken ? isIdempotent && !connection.hasTimedOut : error.code == .unimplemented
        if mayRepeat, attemptsLeft > 0 { continue }
        let doubt: String =
          isBroken && !isIdempotent ? ". The change may or may not have been made: check before you retry" : ""
        throw noPath(error.message + doubt)
      }
    }
  }

  /// Refuses a request from another region if this server is not a member of its own region's cluster.
  ///
  /// Other regions choose a server by gossip, which also lists new and removed ones. After this refusal they ask the next.
  public func requireMembership(toAnswer connection: RPCConnection) throws(RPCError) {
    guard let peer = connection.peer, peer.role == .server, peer.region != configuration.region else { return }

    let status = raftStatus
    if status.isBlank || status.wasTakenOut { throw RPCError(.unimplemented, status.withoutLeader) }
  }

  /// Has another of the region's servers answer from now on.
  public func avoid(_ connection: RPCConnection, in region: String) { regionLinks.avoid(connection, in: region) }

  /// Asks a server of another region something that changes nothing.
  func ask<Answer: Record>(
    region: String, _ method: String, _ request: some Record, timeout: Duration = Server.requestTimeout * 2
  ) async throws -> Answer {
    let body: [UInt8] = Binary.encode(request)
    return try await inRegion(region, isIdempotent: true) {
      try Binary.decode(Answer.self, fromPeer: try await $0.call(method: method, body: body, timeout: timeout))
    }
  }

  /// Refuses a deletion that a replicating region objects to. One that can't be reached keeps its copy while it uses it.
  func requireUnusedElsewhere(_ query: DeletionQuery) async throws(ServerError) {
    let obstacles: [String] = await withTaskGroup(of: String?.self) { group in
      for region in otherRegions {
        group.addTask {
          let answer: DeletionAnswer? = try? await self.ask(region: region, RegionRPC.mayDelete, query)
          if answer == nil { logger.warn("a region did not say whether it objects to a deletion", ["region": region]) }
          return answer.flatMap { $0.obstacle.isEmpty ? nil : "in region \"\(region)\": \($0.obstacle)" }
        }
      }
      return await group.reduce(into: []) { if let obstacle = $1 { $0.append(obstacle) } }
    }
    guard obstacles.isEmpty else { throw ServerError(.conflict, obstacles.sorted().joined(separator: "; ")) }
  }

  func answerDeletionQuery(_ query: DeletionQuery, from region: String) async throws(ServerError) -> DeletionAnswer {
    var answer = DeletionAnswer()
    guard region == authoritativeRegion else { return answer }
    try await confirmRead(isConsistent: false)
    let state: StateReader = reader
    let obstacle: StateError? =
      query.namespace.flatMap(state.obstacle(toDeletingNamespace:))
      ?? query.nodePool.flatMap(state.obstacle(toDeletingNodePool:))
    switch obstacle {
    case nil, .noSuchNamespace, .noSuchNodePool, .builtIn: break
    case let use?: answer.obstacle = use.description
    }
    return answer
  }
}
