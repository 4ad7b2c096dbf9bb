internal import Codec
internal import HTTP
internal import Server
internal import State

/// What the list endpoints have in common: waiting, prefixes, namespaces and pages.
extension APIRequest {
  /// Waits as the query asks, then answers with the state to read from.
  /// - Parameters:
  ///   - keys: what a change of can be news.
  ///   - index: the index of the answer in a state; the query waits until it is greater than the one it gave.
  func read(
    _ context: APIContext, watching keys: [WatchKey], index changed: @escaping @Sendable (StateReader) -> UInt64
  ) async throws(APIError) -> (state: StateReader, index: UInt64) {
    @Sendable func index(_ state: StateReader) -> UInt64 { max(changed(state), state.restoredAt) }
    let server = try context.theServer()
    guard let blocking = try blocking() else {
      let state = server.reader
      return (state, index(state))
    }
    let deadline = server.now + blocking.wait
    let state = await server.reader(watching: keys, deadline: deadline) { index($0) > blocking.index }
    return (state, index(state))
  }

  /// Where the page begins; nil for the first page.
  var pageToken: String? { query["next_token"].flatMap { $0.isEmpty ? nil : PageToken.decode($0) } }

  /// Elements on a page; nil for all.
  var pageSize: Int? {
    get throws(APIError) { try integer("per_page", clampedTo: 0...Int(Int32.max)).flatMap { $0 > 0 ? $0 : nil } }
  }

  /// One page of an ordered list that no table holds, with the header that says where the next one begins.
  /// - Parameter key: the token of an element: its place in the order.
  func page<Element: FieldValue>(
    _ elements: [Element], index: UInt64, key: (Element) -> String
  ) throws(APIError) -> HTTPResponse {
    let isReversed: Bool = try flag("reverse")
    var rest: ArraySlice<Element> = isReversed ? ArraySlice(elements.reversed()) : elements[...]
    if let token = pageToken {
      if let start = rest.firstIndex(where: { key($0).utf8.elementsEqual(token.utf8) }) {
        rest = rest[start...]
      } else {
        // The element that began the page is gone: go on behind where it stood.
        rest = rest.drop { isReversed ? Name(token) < Name(key($0)) : Name(key($0)) < Name(token) }
      }
    }
    return try firstPage(of: rest, index: index, key: key, show: { $0 })
  }

  /// The page at the start of `elements`, with the token of the element after it.
  func firstPage<Element: Sendable, Shown: FieldValue>(
    of elements: ArraySlice<Element>, index: UInt64, key: (Element) -> String,
    show: @escaping @Sendable (Element) -> Shown
  ) throws(APIError) -> HTTPResponse {
    try firstPage(of: elements, index: index, key: key, write: { $1.writeList(of: $0, show: show) })
  }

  /// The same for a caller who writes the list.
  func firstPage<Element: Sendable>(
    of elements: ArraySlice<Element>, index: UInt64, key: (Element) -> String,
    write: @escaping @Sendable (ArraySlice<Element>, inout JSONWriter) -> Void
  ) throws(APIError) -> HTTPResponse {
    var headers = indexHeaders(index)
    let size: Int = try pageSize ?? elements.count
    if let next = elements.dropFirst(size).first { headers["X-Nomad-NextToken"] = PageToken.encode(key(next)) }
    return try json(headers: headers) { write(elements.prefix(size), &$0) }
  }

  /// Those that the query's filter selects; all when it has none.
  /// - Parameters:
  ///   - record: what the filter looks at: the whole record, also where the list shows less of it.
  ///   - filter: instead of the query's.
  func selected<Element, R: Record>(
    _ elements: [Element], by record: (Element) -> R, filter: String? = nil
  ) throws(APIError) -> [Element] {
    guard let text = filter ?? query["filter"], !text.isEmpty else { return elements }
    let filter = try ListFilter(text)
    var found: [Element] = []
    for element in elements where try filter.selects(record(element)) { found.append(element) }
    return found
  }

  /// Whether an id begins with the query's prefix.
  func hasPrefix(_ id: String) -> Bool { id.utf8.starts(with: (query["prefix"] ?? "").utf8) }

  /// Whether something of `namespace` belongs into the answer: the caller asked for it and may see it.
  func includes(_ namespace: String) -> Bool {
    let asked: String = self.namespace
    return (asked == "*" || asked == namespace) && sees(namespace)
  }
}

extension JSONWriter {
  mutating func writeList<Elements: Collection>(of elements: Elements, show: (Elements.Element) -> some FieldValue) {
    var rest: Elements.Iterator = elements.makeIterator()
    writeList(count: elements.count) { rest.next().map(show) }
  }
}
