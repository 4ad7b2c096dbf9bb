internal import Codec
internal import DNS
internal import Net

/// What an allocation under a network policy has been told by DNS, and for how long that holds. Pure.
///
/// Some programs look a name up only once. So an answer is *pinned*: its address stays open, and the agent repeats the lookup
/// until the name has lost that address. Beyond `mostPinned`, as for a crawler, an answer just expires.
struct ResolvedNames {
  typealias Instant = ContinuousClock.Instant

  struct Answer: Hashable {
    let name: String
    let address: IPAddress

    var lookup: Lookup { Lookup(name: name, type: address.family == .ipv4 ? .a : .aaaa) }
  }

  struct Lookup: Hashable {
    let name: String
    let type: DNSType
  }

  /// A CNAME as it goes to another process.
  struct Alias: Record {
    /// The name that was looked up.
    var name: String = ""
    var target: String = ""
    var secondsLeft: Int = 0

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Target", &target)
      v.field(3, "SecondsLeft", &secondsLeft)
    }
  }

  /// Programs keep an answer for up to a minute, whatever its time to live.
  static let lifetimes: ClosedRange<Int> = 65...86_400
  static let mostPinned: Int = 512
  private static let mostAnswers: Int = 16_384
  /// A name may show only some of its addresses at a time, so it is asked several times before one expires.
  private static let refreshWindow: Duration = .seconds(30)
  private static let refreshInterval: Duration = .seconds(5)

  /// With the ends of their lifetimes.
  private(set) var answers: [Answer: Instant] = [:]
  /// With the times of their next lookups.
  private(set) var pinned: [Answer: Instant] = [:]
  /// For the target of a CNAME, the names that lead to it, and until when.
  private var aliases: [DNSName: [String: Instant]] = [:]
  /// Changes with them.
  private(set) var aliasVersion: Int = 0

  /// The names that were looked up and are aliases of `target`.
  func aliases(of target: DNSName, now: Instant) -> [String] {
    aliases[target]?.filter { $0.value > now }.map(\.key) ?? []
  }

  /// Takes in the answer to a task's question about `asked`, which counts for each of `names`.
  /// - Returns: its addresses; nil if too many are open already.
  mutating func learn(_ records: [DNSRecord], about asked: DNSName, for names: [String], now: Instant)
    -> [Answer: Instant]?
  {
    if isFull { removeExpired(now: now) }
    if isFull { return nil }

    var learned: [Answer: Instant] = [:]
    for name in names {
      learnAliases(in: records, from: asked, for: name, now: now)
      for (answer, expiry) in Self.answers(in: records, for: name, now: now) {
        extend(answer, to: expiry)
        learned[answer] = answers[answer]
      }
    }
    return learned
  }

  /// Takes over an answer that an earlier agent had pinned. Its lookup is due at once.
  mutating func restore(_ answer: Answer, now: Instant) { extend(answer, to: now + Self.refreshWindow) }

  /// All that are alive. A resolver keeps them, and asks for the target whichever process answers by then.
  func allAliases(now: Instant) -> [Alias] {
    // As text, a label with a dot in it would stand for another name.
    aliases.filter { DNSName($0.key.description) == $0.key }.flatMap { target, names in
      names.filter { $0.value > now }.map { name, expiry in
        Alias(name: name, target: target.description, secondsLeft: Int((expiry - now).components.seconds))
      }
    }
  }

  /// Takes over the `allAliases` of another process.
  mutating func restore(_ all: [Alias], now: Instant) {
    if isFull { removeExpired(now: now) }

    for alias in all where aliases.count < Self.mostAnswers {
      guard let target = DNSName(alias.target) else { continue }
      let seconds: Int = min(max(alias.secondsLeft, 0), Self.lifetimes.upperBound)
      addAlias(alias.name, of: target, until: now + .seconds(seconds), now: now)
    }
  }

  /// The lookups to repeat now. One that fails changes nothing, so an outage of DNS closes no address.
  mutating func takeDueLookups(now: Instant) -> Set<Lookup> {
    let due: [Answer] = pinned.filter { $0.value <= now }.map(\.key)
    for answer in due { pinned[answer] = now + Self.refreshInterval }
    return Set(due.map(\.lookup))
  }

  /// Takes in the result of a repeated lookup. It adds no address, since no task has seen it.
  /// - Returns: the answers that have ended.
  mutating func refresh(_ lookup: Lookup, with records: [DNSRecord], now: Instant) -> [Answer] {
    if let asked = DNSName(lookup.name) { learnAliases(in: records, from: asked, for: lookup.name, now: now) }
    for (answer, expiry) in Self.answers(in: records, for: lookup.name, now: now) where pinned[answer] != nil {
      extend(answer, to: expiry)
    }

    let ended: [Answer] = pinned.keys.filter { $0.lookup == lookup && answers[$0, default: now] <= now }
    for answer in ended {
      pinned[answer] = nil
      answers[answer] = nil
    }
    return ended
  }

  private var isFull: Bool { max(answers.count, aliases.count) >= Self.mostAnswers }

  private mutating func removeExpired(now: Instant) {
    answers = answers.filter { $0.value > now || pinned[$0.key] != nil }
    aliases = aliases.filter { $0.value.values.contains { $0 > now } }
  }

  private mutating func extend(_ answer: Answer, to expiry: Instant) {
    let latest: Instant = max(expiry, answers[answer] ?? expiry)
    answers[answer] = latest
    if pinned[answer] != nil || pinned.count < Self.mostPinned { pinned[answer] = latest - Self.refreshWindow }
  }

  /// Follows the chain of CNAMEs that begins at `asked`. Other aliases in the answer count for nothing.
  private mutating func learnAliases(in records: [DNSRecord], from asked: DNSName, for name: String, now: Instant) {
    var owner: DNSName = asked
    for record in records where record.name == owner && aliases.count < Self.mostAnswers {
      guard case .alias(let target) = record.content else { continue }
      addAlias(name, of: target, until: Self.expiry(of: record, now: now), now: now)
      owner = target
    }
  }

  private mutating func addAlias(_ name: String, of target: DNSName, until expiry: Instant, now: Instant) {
    // Under a wildcard entry, any number of names can lead to one target.
    let mostPerTarget: Int = 16

    var names: [String: Instant] = aliases[target]?.filter { $0.value > now } ?? [:]
    names[name] = max(expiry, names[name] ?? now)
    if names.count > mostPerTarget, let oldest = names.min(by: { $0.value < $1.value }) { names[oldest.key] = nil }
    aliases[target] = names
    aliasVersion += 1
  }

  private static func answers(in records: [DNSRecord], for name: String, now: Instant) -> [(Answer, Instant)] {
    records.compactMap { record in
      guard case .address(let bytes) = record.content, let address = IPAddress(bytes: bytes) else { return nil }
      return (Answer(name: name, address: address), expiry(of: record, now: now))
    }
  }

  private static func expiry(of record: DNSRecord, now: Instant) -> Instant {
    now + .seconds(min(max(Int(record.timeToLive) + 5, lifetimes.lowerBound), lifetimes.upperBound))
  }
}
