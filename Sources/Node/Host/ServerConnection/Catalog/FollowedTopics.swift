internal import Async
internal import Model

/// The topics that a node uses, with their copies, and when each is given up.
struct FollowedTopics {
  struct Entry {
    var copy: TopicCopy = TopicCopy()
    /// Grows with each change, and is no less than the servers' index of it.
    var version: UInt64 = 0
    /// Whether the present stream has confirmed the copy.
    var isCurrent: Bool = false
    var refusal: String?
    /// It stays while anybody holds it.
    var holders: Int = 0
    let began: ContinuousClock.Instant
    var released: ContinuousClock.Instant
    var lookedUp: ContinuousClock.Instant?
    /// Whether having no rows says as much as having some.
    let mayBeEmpty: Bool
    let changes: Signal = Signal()

    /// Who watches comes back at once. Who looks a name up may need it again in an outage.
    var expiry: ContinuousClock.Instant {
      max(
        released + .seconds(30), lookedUp.map { $0 + .seconds(copy.isEmpty && !mayBeEmpty ? 600 : 86_400) } ?? released)
    }
  }

  /// How many are kept that nobody holds.
  static let mostUnheld: Int = 20_000

  var entries: [CatalogTopic: Entry] = [:]
  /// Added or removed, which the server has not been told.
  private(set) var unsent: Set<CatalogTopic> = []
  /// Grows whenever a copy changes or goes.
  private(set) var version: UInt64 = 0
  private var trimAt: Int = mostUnheld

  /// Follows a topic, or asks again for one that was refused.
  ///
  /// The server forgets a topic that it refuses, as it does a namespace's topics once the node runs nothing there. An allocation
  /// that is still stopping may hold the topic until the next one needs it.
  /// - Returns: whether the server has to be told.
  mutating func add(_ topic: CatalogTopic, now: ContinuousClock.Instant) -> Bool {
    if entries.keys.contains(topic) {
      guard entries[topic]?.refusal != nil else { return false }
      entries[topic]?.refusal = nil
      entries[topic]?.isCurrent = false
    } else {
      if entries.count >= trimAt { trim() }
      entries[topic] = Entry(began: now, released: now, mayBeEmpty: topic.kind == .intentions)
    }

    unsent.insert(topic)
    return true
  }

  mutating func release(_ topic: CatalogTopic, now: ContinuousClock.Instant) {
    entries[topic]?.holders -= 1
    entries[topic]?.released = now
    // The server no longer keeps this copy current.
    if let entry = entries[topic], entry.holders == 0, entry.refusal != nil { entries[topic] = nil }
  }

  mutating func expire(now: ContinuousClock.Instant) {
    remove(entries.filter { $0.value.holders == 0 && $0.value.expiry <= now }.keys)
  }

  /// Names without an instance go first, so that a flood of them displaces none that is in use.
  private mutating func trim() {
    let unheld: [(CatalogTopic, ContinuousClock.Instant)] = entries.compactMap {
      $1.holders == 0 ? ($0, $1.expiry) : nil
    }
    remove(unheld.sorted { $0.1 > $1.1 }.dropFirst(Self.mostUnheld * 3 / 4).map(\.0))
    trimAt = entries.count + Self.mostUnheld / 4
  }

  private mutating func remove(_ topics: some Sequence<CatalogTopic>) {
    for topic in topics {
      entries[topic] = nil
      // Without a server nothing empties `unsent`.
      if isConnected { unsent.insert(topic) } else { unsent.remove(topic) }
      version += 1
    }
  }

  /// Whether there is a stream. Each is told of all topics.
  var isConnected: Bool = false {
    didSet {
      unsent = Set(entries.keys)
      for topic in unsent {
        entries[topic]?.isCurrent = false
        entries[topic]?.refusal = nil
      }
    }
  }

  /// The next message to the server; nil if it knows all.
  mutating func takeInterest() -> CatalogInterest? {
    if unsent.isEmpty { return nil }
    var interest: CatalogInterest = CatalogInterest()
    for topic in Array(unsent.prefix(256)) {
      unsent.remove(topic)
      interest.added[topic.description] = entries[topic]?.copy.digest
      if entries[topic] == nil { interest.removed.append(topic.description) }
    }
    return interest
  }

  /// - Returns: the signals of the topics whose readers have something new to see.
  mutating func apply(_ batch: [TopicUpdate], at index: UInt64) -> [Signal] {
    let next: UInt64 = max(version + 1, min(index, .max >> 2))
    return batch.compactMap { update in
      guard let topic = CatalogTopic(parsing: update.heading.topic), var entry = entries.removeValue(forKey: topic)
      else { return nil }
      guard update.heading.refusal.isEmpty else {
        entry.refusal = update.heading.refusal
        if entry.holders > 0 { entries[topic] = entry }
        return entry.changes
      }
      defer { entries[topic] = entry }
      if entry.copy.apply(update) {
        (entry.version, version) = (next, next)
      } else if entry.isCurrent {
        return nil
      }
      (entry.isCurrent, entry.refusal) = (entry.copy.isKnown, nil)
      return entry.changes
    }
  }
}
