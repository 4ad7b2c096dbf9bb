/// What happened to a node last. Adding an event leaves those before where they are, shared with every copy: servers add
/// thousands a second, each to a new record of the node.
struct RecentEvents: Equatable, Sendable {
  /// How many are kept.
  static let limit = 10

  private final class Link: Sendable {
    let event: NodeEvent
    let earlier: Link?
    /// With all earlier ones.
    let count: Int

    init(_ event: NodeEvent, after earlier: Link?) {
      (self.event, self.earlier) = (event, earlier)
      count = (earlier?.count ?? 0) + 1
    }
  }

  /// The newest of those that are being collected; when there are enough, they replace `full`.
  private var newest: Link?
  /// The newest of the `limit` events before these: enough of them are still wanted until `newest` has as many.
  private var full: Link?

  init() {}

  /// These, the oldest first.
  init(_ events: [NodeEvent]) { for event in events { append(event) } }

  mutating func append(_ event: NodeEvent) {
    if let newest, newest.count == Self.limit { (full, self.newest) = (newest, nil) }
    newest = Link(event, after: newest)
  }

  /// The newest `limit`, the oldest first.
  var all: [NodeEvent] {
    var events: [NodeEvent] = []
    for last in [newest, full] {
      var next = last
      while let link = next, events.count < Self.limit {
        events.append(link.event)
        next = link.earlier
      }
    }
    return events.reversed()
  }

  static func == (left: RecentEvents, right: RecentEvents) -> Bool {
    left.newest === right.newest && left.full === right.full || left.all == right.all
  }
}
