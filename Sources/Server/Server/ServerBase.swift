internal import Async
public import Codec
internal import Log
public import Model
internal import Raft
public import State

/// What all parts of a server share.
public final class ServerBase: Sendable {
  let configuration: ServerConfiguration
  let core: ServerCore
  let links: PeerLinks
  let logger: Logger
  let clock: @Sendable () -> Timestamp

  init(
    configuration: ServerConfiguration, core: ServerCore, links: PeerLinks, logger: Logger,
    clock: @escaping @Sendable () -> Timestamp
  ) {
    (self.configuration, self.core, self.links, self.logger, self.clock) = (configuration, core, links, logger, clock)
  }
}

/// A part of a server. Each can propose (`core.propose`), read, forward and ask who leads; for anything else it holds the
/// parts that it needs.
public protocol Subsystem: Sendable {
  /// What it shares with the other parts.
  var base: ServerBase { get }
}

extension Subsystem {
  var core: ServerCore { base.core }
  var links: PeerLinks { base.links }
  var logger: Logger { base.logger }
  /// As given. It is lent, because a copy would retain all its fields.
  public var configuration: ServerConfiguration { _read { yield base.configuration } }
  /// Who this server is for good.
  public var id: Identifier { core.id }

  // MARK: the cluster

  /// What this server knows of its cluster now.
  public var raftStatus: RaftStatus { core.raftStatus.current }

  /// Runs `work` once in each term in which this server leads, and cancels it when that ends. Returns when the task is cancelled.
  public func whileLeading(_ work: @escaping @Sendable () async -> Void) async {
    await core.raftStatus.whileLeading(work)
  }

  /// Waits until the term, the leader, the members or the problem are as `condition` wants. False if they are not in time.
  @discardableResult
  func waitForStatus(for limit: Duration? = nil, until condition: (RaftStatus) -> Bool) async -> Bool {
    await core.raftStatus.changes.wait(for: limit) { condition(raftStatus) }
  }

  /// The other servers that gossip knows, also failed ones and those that left, by name.
  public var poolMembers: [ServerMember] { links.pool }

  /// The other regions with a server that has not left, in order.
  public var otherRegions: [String] { links.otherRegions }

  /// The region that namespaces, node pools and ACLs are written in.
  public var authoritativeRegion: String { configuration.authoritativeRegion ?? configuration.region }

  /// The name of a member in the pool; empty when gossip does not know it.
  public func name(of member: Identifier) -> String {
    if ServerID(member) == ServerID(id) { return configuration.name }
    return poolMembers.first { !$0.id.isNone && ServerID($0.id) == ServerID(member) }?.name ?? ""
  }

  // MARK: reading

  /// The state as it is durable, for reading on any thread. A copy keeps every row that is replaced later: hold none across a long wait.
  public var reader: StateReader { core.committed.reader }
  /// The server's clock.
  public var now: Timestamp { base.clock() }

  /// What changes, as it becomes durable.
  public var events: EventBroker { core.events }

  /// Answers a blocking query: reads again and again, each time one of `keys` changed, until `isNews` or `deadline`.
  /// - Returns: the state to answer from.
  public func reader(
    watching keys: [WatchKey], deadline: Timestamp, until isNews: @Sendable (StateReader) -> Bool
  ) async -> StateReader {
    let watches = core.watches
    // Waiting is measured on a clock that nobody sets.
    let end = ContinuousClock.now + .nanoseconds(max(0, (deadline - now).count))
    while true {
      let generation = watches.generation
      if case let current = reader, isNews(current) || ContinuousClock.now >= end || Task.isCancelled { return current }
      await withTimeout(end - .now) { await watches.wait(for: keys, since: generation) }
    }
  }

  /// What `waitForChange` compares with. Take it before reading the table.
  func mark(of table: Table) -> TableMark { TableMark(table, in: reader) }

  /// Waits until a table is not as at `mark` any more.
  func waitForChange(since mark: TableMark, for limit: Nanoseconds = .hours(1)) async {
    _ = await reader(watching: [.table(mark.table)], deadline: now + limit) { TableMark(mark.table, in: $0) != mark }
  }
}

/// A version of a table, without its rows.
struct TableMark: Equatable {
  let table: Table
  private let index: UInt64
  private let restoredAt: UInt64

  init(_ table: Table, in state: StateReader) {
    (self.table, index, restoredAt) = (table, state.index(of: table), state.restoredAt)
  }
}
