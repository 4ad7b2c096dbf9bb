internal import Gossip
public import Telemetry

/// Gossip's series, under the names of the libraries that Nomad uses for it.
enum GossipMetrics {
  static let sending: TimerMetric = Metrics.timer("memberlist.gossip")
  static let bytesSent: CounterMetric = Metrics.counter("memberlist.udp.sent")
  static let bytesReceived: CounterMetric = Metrics.counter("memberlist.udp.received")
  static let joins: CounterMetric = CounterMetric()
  static let updates: CounterMetric = CounterMetric()
  static let failures: CounterMetric = CounterMetric()
  static let departures: CounterMetric = CounterMetric()

  static func count(_ event: MembershipEvent) {
    switch event {
    case .joined: joins.add()
    case .updated: updates.add()
    case .failed: failures.add()
    case .left: departures.add()
    default: break
    }
  }
}

extension Membership {
  /// Adds the members by state, their changes, and this server's local health.
  public func addMetrics(to readings: inout MetricReadings) {
    readings.add("serf.member.join", GossipMetrics.joins)
    readings.add("serf.member.update", GossipMetrics.updates)
    readings.add("serf.member.failed", GossipMetrics.failures)
    readings.add("serf.member.left", GossipMetrics.departures)
    let members: [Member] = members
    for (name, status) in [("alive", Member.Status.alive), ("suspect", .suspect), ("dead", .failed), ("left", .left)] {
      readings.gauge("memberlist.node.instances", count: members.count { $0.status == status }, ["node_state": name])
    }
    if let score = statistics["health_score"].flatMap({ Double($0) }) {
      readings.gauge("memberlist.health.score", score)
    }
  }
}
