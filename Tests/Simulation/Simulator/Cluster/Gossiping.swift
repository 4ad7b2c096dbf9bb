import Codec
import Gossip
import Model
import Raft
import Replica
import State

/// What happens between the servers' gossip.
enum GossipEvent {
  case packet([UInt8], from: Int)
  /// A frame over a connection; `life` is that of who asks.
  case request([UInt8], exchange: UInt64, from: Int, life: Int)
  /// Nil: no connection, no answer.
  case answer([UInt8]?, exchange: UInt64, life: Int)
  /// `due`: the time that it was set for.
  case timer(due: UInt64)
  /// The leader looks after the members; `life` is that of the process that has set the timer.
  case care(life: UInt64)
}

/// A server's gossip, which ends with the process.
final class GossipHost {
  var core: GossipCore?
  /// The time of the timer that is on its way; `.max` when none is.
  var timer: UInt64 = .max
  /// What the present leader remembers of the members' health.
  var autopilot = Autopilot()
  var isLeading = false
  var nextJoin: UInt64 = 0
  var life: UInt64 = 0
}

/// Servers find each other by gossip, and the leader makes members of them, as the real shell has it done.
extension ClusterWorkload {
  static let careInterval: UInt64 = 300_000_000

  private static func address(_ place: Int) -> GossipAddress { GossipAddress(host: "host\(place)", port: 4648) }
  private static func place(_ address: GossipAddress) -> Int? { Int(address.host.dropFirst(4)) }

  /// Faster than in reality, so that something happens in seconds.
  private static var configuration: GossipConfiguration {
    var configuration = GossipConfiguration()
    configuration.probeInterval = 250_000_000
    configuration.probeTimeout = 100_000_000
    configuration.suspicionFactor = 3
    configuration.suspicionMaxFactor = 2
    configuration.gossipInterval = 60_000_000
    configuration.pushPullInterval = 3_000_000_000
    configuration.reconnectInterval = 1_500_000_000
    return configuration
  }

  func startGossip(on host: Host) {
    let place = host.place
    guard let keys = try? KeyRing() else { return }
    let life = simulator.now / 1_000_000 + UInt64(host.epoch)
    let ourselves = Gossip.Member(
      name: "host\(place).global", address: Self.address(place),
      tags: ["id": "\(host.id.rawValue)", "life": "\(life)"], incarnation: life)
    gossip[place] = GossipHost()
    gossip[place].life = life
    gossip[place].core = GossipCore(
      ourselves, configuration: Self.configuration, keys: keys, cipher: Self.noCipher, session: life,
      seed: simulator.random.next(), now: host.clock.monotonic(now))
    step(place, .tick)
    later(.gossip(place, .care(life: life)), after: Self.careInterval)
  }

  func endGossip(on host: Host) { gossip[host.place] = GossipHost() }

  /// Without keys nothing is encrypted.
  private static let noCipher = GossipCipher(overheadBytes: 0, seal: { _, _, _ in nil }, open: { _, _, _ in nil })

  func happen(_ event: GossipEvent, on place: Int) {
    let host = simulator.hosts[place]
    guard host.server != nil else {
      if case .request(_, let exchange, let source, let life) = event { refuse(exchange, to: source, life) }
      return
    }
    if host.pausedUntil > now {
      simulator.queue.put(.workload(.gossip(place, event)), at: host.pausedUntil)
      return
    }
    switch event {
    case .packet(let bytes, let source): step(place, .packet(bytes, from: Self.address(source)))
    case .request(let bytes, let exchange, let source, let life):
      step(place, .request(exchange, bytes, from: Self.address(source)), asking: (source, life))
    case .answer(let bytes, let exchange, let life):
      guard life == host.epoch else { return }
      step(place, bytes.map { .answered(exchange: exchange, $0) } ?? .exchangeFailed(exchange, "no connection"))
    case .timer(let due):
      guard due == gossip[place].timer || simulator.plan.wakesInVain else { return }
      gossip[place].timer = .max
      step(place, .tick)
    case .care(let life):
      guard life == gossip[place].life || simulator.plan.wakesInVain else { return }
      care(host)
      later(.gossip(place, event), after: Self.careInterval)
    }
  }

  private func refuse(_ exchange: UInt64, to source: Int, _ life: Int) {
    later(.gossip(source, .answer(nil, exchange: exchange, life: life)), after: simulator.delay())
  }

  private func step(_ place: Int, _ input: GossipCore.Input, asking: (source: Int, life: Int)? = nil) {
    let host = simulator.hosts[place]
    guard let outputs = gossip[place].core?.step(input, now: host.clock.monotonic(now)) else { return }
    for output in outputs { perform(output, host, asking) }
    guard let timer = gossip[place].core?.nextTimer, timer != .max else { return }
    let time = max(now + 1, host.clock.real(of: timer, from: now))
    guard time < gossip[place].timer else { return }
    gossip[place].timer = time
    simulator.queue.put(.workload(.gossip(place, .timer(due: time))), at: time)
  }

  private func perform(_ output: GossipCore.Output, _ host: Host, _ asking: (source: Int, life: Int)?) {
    switch output {
    case .send(let bytes, let address):
      guard let target = Self.place(address), simulator.isPassable(host.place, target) else { return }
      for _ in 0..<(simulator.isDoubled() ? 2 : 1) {
        later(.gossip(target, .packet(bytes, from: host.place)), after: simulator.delay())
      }
    case .exchange(let id, let bytes, let address):
      // What a connection loses it repeats: only a cut way ends it.
      guard let target = Self.place(address), !isCut(host.place, target), !isCut(target, host.place) else {
        later(.gossip(host.place, .answer(nil, exchange: id, life: host.epoch)), after: 300_000_000)
        return
      }
      later(
        .gossip(target, .request(bytes, exchange: id, from: host.place, life: host.epoch)),
        after: simulator.delay() * 2)
    case .answer(let id, let bytes):
      guard let asking else { return }
      later(.gossip(asking.source, .answer(bytes, exchange: id, life: asking.life)), after: simulator.delay())
    case .refuse(let id): if let asking { refuse(id, to: asking.source, asking.life) }
    case .event(.failed): simulator.result.coverage.note(.gossipFailure)
    case .event(.joined): simulator.result.coverage.note(.gossipJoin)
    case .event, .joined, .keyRing, .keysChanged, .left: break
    }
  }

  private func isCut(_ from: Int, _ to: Int) -> Bool { simulator.cut[from][to] > now }

  // MARK: the leader's care

  private func care(_ host: Host) {
    // Everybody looks for those whom it has not found yet, as `retry_join` does.
    if now >= gossip[host.place].nextJoin, let known = gossip[host.place].core?.members,
      known.count < simulator.hosts.count
    {
      gossip[host.place].nextJoin = now + 1_000_000_000
      let missing = simulator.hosts.indices.map(Self.address).filter { address in
        !known.contains { $0.address == address }
      }
      step(host.place, .join(operation: now, missing))
    }
    guard let server = server(on: host), server.isLeading else {
      gossip[host.place].isLeading = false
      return
    }
    if !gossip[host.place].isLeading {
      gossip[host.place].isLeading = true
      gossip[host.place].autopilot = Autopilot()
    }
    let state = server.replica.state.reader
    if state.autopilotConfiguration.modifyIndex == 0 {
      return configure(stabilization: "1s", cleanup: true, expecting: 0, server, host)
    }
    let members = server.core.membership.membership
    let decision = gossip[host.place].autopilot.next(
      membership: members, isChanging: !server.core.isMembershipSettled, leader: host.id,
      progress: server.core.progress,
      last: server.core.last.index, servers: known(to: host, members), configuration: state.autopilotConfiguration,
      now: host.clock.monotonic(now))
    guard let decision else { return }
    simulator.note("\(host.id): \(decision.reason)")
    simulator.order(host) { server, moment in
      if case .success = server.changeMembership(to: decision.membership, at: moment) {
        simulator.result.coverage.note(.autopilotChange)
      }
    }
  }

  func configure(
    stabilization: String, cleanup: Bool, expecting index: UInt64?, _ server: ReplicaServer, _ host: Host
  ) {
    simulator.order(host) { _, moment in
      server.propose(autopilot(stabilization, cleanup, expecting: index), token: 0, at: moment)
    }
  }

  func autopilot(_ stabilization: String, _ cleanup: Bool, expecting index: UInt64?) -> LogEntry {
    var payload = AutopilotConfigurationUpdate()
    var configuration = AutopilotConfiguration()
    configuration.serverStabilizationTime = stabilization
    configuration.cleanupDeadServers = cleanup
    payload.configuration = configuration
    payload.expectedIndex = index
    return .autopilotConfiguration(payload)
  }

  /// The other servers, as a leader's gossip has them. Who has a part in another cluster it would find out by asking them.
  func known(to host: Host, _ members: Membership) -> [AutopilotServer] {
    (gossip[host.place].core?.members ?? []).compactMap { member in
      guard let id = member.tags["id"].flatMap({ UInt64($0) }).map({ ServerID($0) }), id != host.id else { return nil }
      let state: AutopilotServer.State =
        switch member.status {
        case .alive, .suspect: .alive
        case .failed: .failed
        case .left: .left
        }
      let other = simulator.hosts[Int(id.rawValue) - 1]
      let knows = other.core?.membership.membership.members.map(\.id) ?? []
      let isBlank = other.core.map { $0.last.index == 0 && $0.membership.membership.members.isEmpty } ?? false
      return AutopilotServer(
        id: id, name: member.name, address: "host\(other.place):4647", state: state,
        mayJoin: isBlank || knows.contains { members.member($0) != nil },
        life: member.tags["life"].flatMap { UInt64($0) } ?? 0)
    }
  }

  /// In the end everybody who runs is a member with a vote.
  func membershipUnrest(_ leader: Host, _ server: ReplicaServer) -> String? {
    let members = server.core.membership.membership
    for host in simulator.hosts where host.core?.quarantine == nil && host.server != nil {
      let isOut = members.removed.contains { $0.id == host.id }
      if isOut || members.member(host.id)?.role == .voter { continue }
      return "server \(host.id) runs and has no vote"
    }
    return nil
  }
}
