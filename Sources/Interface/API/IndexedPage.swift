internal import Codec
internal import HTTP
internal import State

extension APIRequest {
  /// The records that `chronologicalPage` needs: those that pass `isListed` and the query's prefix and filter. For a page
  /// without a prefix, the search begins at the page's token and ends one record after the page.
  /// - Parameter record: what the filter looks at.
  func candidates<Value: Sendable, R: Record>(
    in table: OrderedTable<Identifier, Shared<Value>>, order: CreationOrder, _ state: StateReader,
    record: (Value) -> R, where isListed: (Value) -> Bool
  ) throws(APIError) -> [Value] {
    guard let size = try pageSize, (query["prefix"] ?? "").isEmpty else {
      return try selected(try matching(table, state).map(\.value).filter(isListed), by: record)
    }
    let filter = try ListFilter(query["filter"])
    var found: [Value] = []
    let start: CreationKey? = pageToken.map { CreationKey(token: $0) }
    try order.visitKeys(from: start, descending: try flag("reverse")) { key throws(APIError) in
      if let value = table[key.id]?.value, isListed(value), try filter.selects(record(value)) { found.append(value) }
      return found.count <= size
    }
    return found
  }
}

extension CreationKey {
  /// Reads a page token, `index.id`. A part that cannot be read counts as the lowest.
  init(token: String) {
    let parts: [Substring] = token.split(separator: ".", maxSplits: 1)
    self.init(UInt64(parts.first, in: 0...UInt64.max) ?? 0, parts.last.flatMap { Identifier(String($0)) } ?? .none)
  }
}
