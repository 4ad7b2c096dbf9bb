package import Model

/// A client's copy of one topic of the catalog. Pure.
package struct TopicCopy: Sendable {
  /// The server's, or 0 before the first answer.
  package private(set) var digest: UInt64 = 0
  private var rows: [String: CatalogRecords]?
  /// Kept until the next change.
  private var joined: CatalogRecords?

  package init() {}

  var isKnown: Bool { rows != nil }
  var isEmpty: Bool { rows?.isEmpty != false }

  /// All rows in the order of their keys; nil before the first answer.
  package mutating func records() -> CatalogRecords? {
    joined = joined ?? rows?.sorted { $0.key < $1.key }.reduce(into: CatalogRecords()) { $0.append($1.value) }
    return joined
  }

  /// - Returns: whether anything is different.
  @discardableResult package mutating func apply(_ update: TopicUpdate) -> Bool {
    // A delta may still come for an earlier copy, which was dropped.
    guard update.heading.isWhole || isKnown else { return false }
    digest = update.heading.digest
    let before: [String: CatalogRecords]? = update.heading.isWhole ? rows : nil
    if update.heading.isWhole { rows = [:] }
    for row in update.rows { rows?[row.key] = row.records }
    let hasChanged: Bool = update.heading.isWhole ? rows != before : !update.rows.isEmpty
    if hasChanged { joined = nil }
    return hasChanged
  }
}

/// A heading with its rows.
package struct TopicUpdate: Sendable {
  package var heading: CatalogMessage
  package var rows: [CatalogMessage] = []
}

/// Puts the batches of a server's stream together. Pure.
package struct CatalogBatchReader {
  private var frames: ClientRPC.FrameReader = ClientRPC.FrameReader()
  private var updates: [TopicUpdate] = []

  package init() {}

  /// Calls `body` with each batch that `bytes` completes, and its index.
  package mutating func read(_ bytes: [UInt8], _ body: ([TopicUpdate], UInt64) -> Void) throws {
    frames.append(bytes)
    while let message = try frames.next(CatalogMessage.self) {
      if message.index > 0 {
        body(updates, message.index)
        updates = []
      } else if !message.topic.isEmpty {
        updates.append(TopicUpdate(heading: message))
      } else if !updates.isEmpty {
        updates[updates.count - 1].rows.append(message)
      }
    }
  }
}
