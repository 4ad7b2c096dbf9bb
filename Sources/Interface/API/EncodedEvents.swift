internal import Codec
internal import Locks
internal import State

/// What the event stream writes, encoded for the first follower that wants it and found here by the others.
///
/// Hundreds may follow. Would each encode the same job for itself, a large one that is registered would keep the agent's
/// threads from everything else for seconds.
final class EncodedEvents: Sendable {
  /// The events of one entry of the log, and the lines that they became: one for each choice among them that was asked for.
  fileprivate final class Entry: Sendable {
    let events: [Event]
    let lines = Mutex<[[Int]: JSONText]>([:])

    init(_ events: [Event]) { self.events = events }
  }

  fileprivate struct Contents {
    var entries: [UInt64: Entry] = [:]
    /// Indexes of `entries` from `first` on, as they came: the oldest goes first.
    var order: [UInt64] = []
    var first = 0
    /// About what `entries` take.
    var bytes = 0
    var costs: [UInt64: Int] = [:]
    var followers = 0
  }

  /// Room for what followers that keep up are behind one another; who is further behind has it encoded again.
  private let budget: Int
  /// An entry can remove thousands of large jobs. Each follower writes such a line for itself, in pieces.
  private static let longestSharedLine: Int = 8 << 20
  private let contents = Mutex(Contents())

  init(budget: Int = 8 << 20) { self.budget = budget }

  func followerCame() { contents.withLock { $0.followers += 1 } }

  /// Without followers nothing is kept.
  func followerLeft() {
    contents.withLock { contents in
      contents.followers -= 1
      if contents.followers == 0 { contents = Contents() }
    }
  }

  /// One line: the events of an entry that are wanted; nil when none is. All who want the same share it, unless it is long.
  func message(of changes: Changes, where isWanted: (Event) -> Bool) -> JSONText? {
    let entry = entry(of: changes)
    let wanted = entry.events.indices.filter { isWanted(entry.events[$0]) }
    if wanted.isEmpty { return nil }
    if let known = entry.lines.withLock({ $0[wanted] }) { return known }
    var message = EventMessage()
    message.index = changes.index
    message.events = wanted.map { entry.events[$0] }
    let made = JSONText(wholeUpTo: Self.longestSharedLine, ending: [0x0A]) { [message] in message.write(to: &$0) }
    let (line, isNew) = entry.lines.withLock { lines in
      if let other = lines[wanted] { return (other, false) }
      lines[wanted] = made
      return (made, true)
    }
    if isNew, changes.jobHealth.isEmpty {
      contents.withLock { $0.add(line.whole?.count ?? 0, for: changes.index, within: budget) }
    }
    return line
  }

  private func entry(of changes: Changes) -> Entry {
    // A change of health shares its index with an entry, and is not kept.
    if !changes.jobHealth.isEmpty { return Entry(events(of: changes)) }
    if let known = contents.withLock({ $0.entries[changes.index] }) { return known }
    // Outside of the lock, as the encoding above: at worst each thread does it once.
    let made = Entry(events(of: changes))
    contents.withLock { contents in
      guard contents.entries[changes.index] == nil else { return }
      contents.entries[changes.index] = made
      contents.order.append(changes.index)
      contents.add(1024 * (made.events.count + 1), for: changes.index, within: budget)
    }
    return made
  }
}

extension EncodedEvents.Contents {
  /// Counts what an entry takes more, and lets the oldest go that have no room; the newest stays, however large.
  fileprivate mutating func add(_ count: Int, for index: UInt64, within budget: Int) {
    guard entries[index] != nil else { return }
    costs[index, default: 0] += count
    bytes += count
    while bytes > budget, first < order.count - 1 {
      bytes -= costs.removeValue(forKey: order[first]) ?? 0
      entries[order[first]] = nil
      first += 1
    }
    if first > order.count / 2 {
      order.removeFirst(first)
      first = 0
    }
  }
}
