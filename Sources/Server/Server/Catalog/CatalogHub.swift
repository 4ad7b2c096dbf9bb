internal import Codec
internal import Model
internal import State

/// Which node follows which topic, and what each is to be sent. A row is encoded once, for all its followers. Pure.
struct CatalogHub {
  typealias Frame = [UInt8]

  private struct Topic {
    var rows: [String: Frame] = [:]
    /// Of the rows' hashes, so that a change costs its row.
    var sum: UInt64 = 0
    var followers: Set<Identifier> = []

    /// Never 0, and within `OutsideNumbers`.
    var digest: UInt64 { sum >> 2 | 1 }

    /// Reads rows again, and returns the frames of those that differ.
    mutating func refresh(_ keys: some Sequence<String>, of topic: CatalogTopic, from source: CatalogSource) -> [Frame]
    {
      keys.compactMap { key in
        let records: CatalogRecords = source.row(key, of: topic)
        let frame: Frame = ClientRPC.frame(
          CatalogMessage.with { ($0.key, $0.records) = (key, records.isEmpty ? nil : records) })
        let (old, new): (Frame?, Frame?) = (rows[key], records.isEmpty ? nil : frame)
        if old == new { return nil }
        if let old { sum &-= XXHash64.hash(old) }
        if let new { sum &+= XXHash64.hash(new) }
        rows[key] = new
        return frame
      }
    }

    func heading(_ topic: CatalogTopic, isWhole: Bool) -> Frame {
      ClientRPC.frame(CatalogMessage.with { ($0.topic, $0.digest, $0.isWhole) = (topic.description, digest, isWhole) })
    }
  }

  private var topics: [CatalogTopic: Topic] = [:]
  private var followed: [Identifier: Set<CatalogTopic>] = [:]
  private var unsent: [Identifier: [Frame]] = [:]

  /// - Parameter source: the one of the last `advance`.
  mutating func take(_ interest: CatalogInterest, of node: Identifier, from source: CatalogSource) {
    for topic in interest.removed.compactMap(CatalogTopic.init(parsing:)) { remove(node, from: topic) }
    for (text, digest) in interest.added {
      guard let topic = CatalogTopic(parsing: text) else {
        refuse(text, to: node, "the name is too long, or this server does not know its kind")
        continue
      }
      let isFull: Bool = followed[node].map { $0.count >= CatalogTopic.mostPerNode && !$0.contains(topic) } ?? false
      if let reason = isFull
        ? "a node may follow \(CatalogTopic.mostPerNode) names at most" : source.refusal(of: topic, to: node)
      {
        refuse(text, to: node, reason)
        continue
      }
      var entry: Topic = topics.removeValue(forKey: topic) ?? Topic()
      if entry.followers.isEmpty { _ = entry.refresh(source.keys(of: topic), of: topic, from: source) }
      entry.followers.insert(node)
      followed[node, default: []].insert(topic)
      unsent[node, default: []].append(entry.heading(topic, isWhole: digest != entry.digest))
      if digest != entry.digest { unsent[node, default: []] += entry.rows.values }
      topics[topic] = entry
    }
  }

  mutating func remove(_ node: Identifier) {
    for topic in followed.removeValue(forKey: node) ?? [] { remove(node, from: topic) }
    unsent[node] = nil
  }

  /// Brings the topics from `old` to the source's state.
  mutating func advance(by changes: CatalogChanges, from old: StateReader, to source: CatalogSource) {
    checkRights(of: changes.vacatedNodes, in: source)
    var touched: [CatalogTopic: Set<String>] = [:]
    changes.forEachRow(from: old, to: source.state) { topic, key in
      if topics.keys.contains(topic) { touched[topic, default: []].insert(key) }
    }
    for (topic, keys) in touched { refresh(topic, keys: keys, from: source) }
  }

  /// The same where it is not known what has changed.
  mutating func advance(to source: CatalogSource) {
    checkRights(of: Set(followed.keys), in: source)
    for topic in Array(topics.keys) { refresh(topic, from: source) }
  }

  /// - Parameter keys: nil for all rows.
  mutating func refresh(_ topic: CatalogTopic, keys: Set<String>? = nil, from source: CatalogSource) {
    guard var entry = topics.removeValue(forKey: topic) else { return }
    defer { topics[topic] = entry }
    let rows: [Frame] = entry.refresh(
      keys ?? Set(entry.rows.keys).union(source.keys(of: topic)), of: topic, from: source)
    if rows.isEmpty { return }
    let delta: Frame = rows.reduce(into: entry.heading(topic, isWhole: false), +=)
    for node in entry.followers { unsent[node, default: []].append(delta) }
  }

  /// What each node is to be sent now, as one batch.
  /// - Parameter node: nil for all.
  mutating func takeBatches(at index: UInt64, of node: Identifier? = nil) -> [Identifier: [Frame]] {
    var taken: [Identifier: [Frame]] = [:]
    if let node { taken[node] = unsent.removeValue(forKey: node) } else { swap(&taken, &unsent) }

    let end: Frame = ClientRPC.frame(CatalogMessage.with { $0.index = max(index, 1) })
    return taken.mapValues { $0 + [end] }
  }

  private mutating func checkRights(of nodes: Set<Identifier>, in source: CatalogSource) {
    for node in nodes where source.enforcesACLs {
      for topic in followed[node] ?? [] {
        guard let reason = source.refusal(of: topic, to: node) else { continue }
        remove(node, from: topic)
        refuse(topic.description, to: node, reason)
      }
    }
  }

  private mutating func remove(_ node: Identifier, from topic: CatalogTopic) {
    followed[node]?.remove(topic)
    topics[topic]?.followers.remove(node)
    if topics[topic]?.followers.isEmpty == true { topics[topic] = nil }
  }

  private mutating func refuse(_ topic: String, to node: Identifier, _ reason: String) {
    unsent[node, default: []].append(ClientRPC.frame(CatalogMessage.with { ($0.topic, $0.refusal) = (topic, reason) }))
  }
}
