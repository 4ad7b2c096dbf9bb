internal import Gossip
public import Telemetry

/// Gossip's series, under the names of the libraries that Nomad uses for it.
enum GossipMetrics {
  static let sending: TimerMetric = Metrics.timer("memberlist.gossip")
  static let bytesSent: CounterMetric = Metrics.counter("memberlist.udp.sent")
  static let bytesReceived: CounterMetric = Metrics.counter("memberlist.udp.received")

  static func count(_ event: MembershipEvent) {
    switch event {
    case .joined: Metrics.counter("serf.member.join").add()
    case .updated: Metrics.counter("serf.member.update").add()
    case .failed: Metrics.counter("serf.member.failed").add()
    case .left: Metrics.counter("serf.member.left").add()
    default: break
    }
  }
}

extension Membership {
  /// Adds the members by state, and this server's local health.
  public func addMetrics(to readings: inout MetricReadings) {
    let members: [Member] = members
    for (name, status) in [("alive", Member.Status.alive), ("suspect", .suspect), ("dead", .failed), ("left", .left)] {
      readings.gauge("memberlist.node.instances", count: members.count { $0.status == status }, ["node_state": name])
    }
    if let score = statistics["health_score"].flatMap({ Double($0) }) {
      readings.gauge("memberlist.health.score", score)
    }
  }
}
