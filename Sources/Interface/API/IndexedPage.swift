internal import Codec
internal import HTTP
internal import State

/// A key of a table whose pages begin at a token.
protocol PageKey: Comparable, Sendable {
  /// Reads any text as some place in the order.
  init(token: String)
  var token: String { get }
  /// Where a reversed page begins, if the token was incomplete and stands for several keys.
  var lastOfToken: Self { get }
}

extension PageKey {
  var lastOfToken: Self { self }
}

/// Pages that cost what they show: only the rows from the page's token to the first one of the next page are visited.
extension APIRequest {
  /// - Parameters:
  ///   - range: nothing outside of it is listed.
  ///   - select: nil for a row that is not listed.
  func unfilteredPage<Key: PageKey, Value, Listed: Sendable, Shown: FieldValue>(
    of table: OrderedTable<Key, Value>, within range: ClosedRange<Key>? = nil, index: UInt64,
    select: (Key, Value) throws(APIError) -> Listed?, show: @escaping @Sendable (Listed) -> Shown
  ) throws(APIError) -> HTTPResponse {
    let found: [(key: Key, row: Listed)] = try pageRows(of: table, within: range, select: select)
    return try firstPage(of: found[...], index: index, key: \.key.token, show: { show($0.row) })
  }

  /// The rows of the page, and the first of the next one.
  func pageRows<Key: PageKey, Value, Listed>(
    of table: OrderedTable<Key, Value>, within range: ClosedRange<Key>?,
    select: (Key, Value) throws(APIError) -> Listed?
  ) throws(APIError) -> [(key: Key, row: Listed)] {
    let (isReversed, size): (Bool, Int) = (try flag("reverse"), try pageSize ?? .max)
    let starts: [Key] = [
      pageToken.map { isReversed ? Key(token: $0).lastOfToken : Key(token: $0) },
      isReversed ? range?.upperBound : range?.lowerBound,
    ].compactMap { $0 }
    var found: [(key: Key, row: Listed)] = []
    try table.visit(from: isReversed ? starts.min() : starts.max(), descending: isReversed) {
      key, value throws(APIError) in
      if let range, isReversed ? key < range.lowerBound : range.upperBound < key { return false }
      if let row = try select(key, value) { found.append((key, row)) }
      return found.count <= size
    }
    return found
  }

  /// As `unfilteredPage`, with the query's filter.
  /// - Parameter record: what the filter looks at.
  func page<Key: PageKey, Value, Listed: Sendable, R: Record, Shown: FieldValue>(
    of table: OrderedTable<Key, Value>, within range: ClosedRange<Key>? = nil, index: UInt64,
    select: (Key, Value) -> Listed?, record: (Listed) -> R, show: @escaping @Sendable (Listed) -> Shown
  ) throws(APIError) -> HTTPResponse {
    let filter: ListFilter = try ListFilter(query["filter"])
    return try unfilteredPage(
      of: table, within: range, index: index,
      select: { key, value throws(APIError) -> Listed? in
        guard let row = select(key, value), try filter.selects(record(row)) else { return nil }
        return row
      }, show: show)
  }

  /// The same where the filter looks at what is shown.
  func page<Key: PageKey, Value, Shown: Record>(
    of table: OrderedTable<Key, Shared<Value>>, within range: ClosedRange<Key>? = nil, index: UInt64,
    show: (Value) -> Shown?
  ) throws(APIError) -> HTTPResponse {
    try page(of: table, within: range, index: index, select: { show($1.value) }, record: { $0 }, show: { $0 })
  }

  /// One page of what servers have created, the oldest first; in the order of the ids where the query has a prefix.
  func chronologicalPage<Value, R: Record, Shown: FieldValue>(
    of table: OrderedTable<Identifier, Shared<Value>>, order: CreationOrder, index: UInt64,
    where isListed: (Value) -> Bool, record: (Value) -> R, show: @escaping @Sendable (Value) -> Shown
  ) throws(APIError) -> HTTPResponse {
    func listed(_ row: Shared<Value>?) -> Shared<Value>? { row.flatMap { isListed($0.value) ? $0 : nil } }
    if let range = try identifierRange {
      return try page(
        of: table, within: range, index: index, select: { listed($1) }, record: { record($0.value) },
        show: { show($0.value) })
    }
    return try page(
      of: order, index: index, select: { key, _ in listed(table[key.id]) }, record: { record($0.value) },
      show: { show($0.value) })
  }

  /// The ids that begin with the query's prefix; nil without one.
  var identifierRange: ClosedRange<Identifier>? {
    get throws(APIError) {
      guard let prefix = query["prefix"], !prefix.isEmpty else { return nil }
      guard let range = IdentifierPrefix(prefix) else {
        throw .badRequest("\"\(prefix)\" can't begin an id: ids are hexadecimal digits and hyphens")
      }
      return range.lower...range.upper
    }
  }

  /// The names that begin with the query's prefix.
  var nameRange: ClosedRange<Name> {
    let prefix: String = query["prefix"] ?? ""
    return Name(prefix)...Name(prefix + String(repeating: "\u{10FFFF}", count: 128))
  }

  /// The same within the query's namespace; nil for all namespaces.
  func namespaceRange<Key>(_ key: (String, String) -> Key) -> ClosedRange<Key>? {
    namespace == "*" ? nil : key(namespace, nameRange.lowerBound.text)...key(namespace, nameRange.upperBound.text)
  }
}
