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

  /// One page of an ordered list, with the header that says where the next one begins.
  /// - Parameters:
  ///   - key: the token of an element: its place in the order.
  ///   - precedes: whether one token stands before another.
  func page<Element: FieldValue>(
    _ elements: [Element], index: UInt64,
    precedes: (String, String) -> Bool = { $0.utf8.lexicographicallyPrecedes($1.utf8) }, key: (Element) -> String
  ) throws(APIError) -> HTTPResponse {
    let isReversed: Bool = try flag("reverse")
    var rest: ArraySlice<Element> = isReversed ? ArraySlice(elements.reversed()) : elements[...]
    if let token = pageToken {
      if let start = rest.firstIndex(where: { key($0).utf8.elementsEqual(token.utf8) }) {
        rest = rest[start...]
      } else {
        // The element that began the page is gone: go on behind where it stood.
        rest = rest.drop { isReversed ? precedes(token, key($0)) : precedes(key($0), token) }
      }
    }
    return try firstPage(of: rest, index: index, key: key) { $0 }
  }

  /// One page of what servers have created, the oldest first; in the order of the ids where the query has a prefix.
  /// - Parameter age: the index at which an element was created, and its id.
  func chronologicalPage<Element: FieldValue>(
    _ elements: [Element], index: UInt64, age: (Element) -> (created: UInt64, id: Identifier)
  ) throws(APIError) -> HTTPResponse {
    try chronologicalPage(elements, index: index, age: age, show: { $0 })
  }

  /// The same for records that are listed in another form, which `show` makes for those on the page only.
  func chronologicalPage<Element, Shown: FieldValue>(
    _ elements: [Element], index: UInt64, age: (Element) -> (created: UInt64, id: Identifier), show: (Element) -> Shown
  ) throws(APIError) -> HTTPResponse {
    typealias Place = (created: UInt64, id: Identifier)
    let isByID: Bool = !(query["prefix"] ?? "").isEmpty
    let isReversed: Bool = try flag("reverse")
    func precedes(_ left: Place, _ right: Place) -> Bool { isReversed ? right < left : left < right }
    let start: Place? = pageToken.map { token in
      let key = CreationKey(token: token)
      return (isByID ? 0 : key.index, key.id)
    }
    // A page and one more are kept, sorted whenever twice as many have gathered, instead of sorting the whole list.
    let wanted: Int = min(try pageSize ?? elements.count, elements.count) + 1
    var kept: [(place: Place, offset: Int)] = []
    var bound: Place?
    for offset in elements.indices {
      var place: Place = age(elements[offset])
      if isByID { place.created = 0 }
      if let start, precedes(place, start) { continue }
      if let bound, precedes(bound, place) { continue }
      kept.append((place, offset))
      guard kept.count == 2 * wanted else { continue }
      kept.sort { precedes($0.place, $1.place) }
      kept.removeLast(wanted)
      bound = kept.last?.place
    }
    kept.sort { precedes($0.place, $1.place) }
    return try firstPage(
      of: kept, index: index, key: { isByID ? "\($0.place.id)" : "\($0.place.created).\($0.place.id)" },
      show: { show(elements[$0.offset]) })
  }

  /// The page at the start of `elements`, with the token of the element after it.
  func firstPage<Elements: Collection, Shown: FieldValue>(
    of elements: Elements, index: UInt64, key: (Elements.Element) -> String, show: (Elements.Element) -> Shown
  ) throws(APIError) -> HTTPResponse {
    var headers = indexHeaders(index)
    let size: Int = try pageSize ?? elements.count
    if let next = elements.dropFirst(size).first { headers["X-Nomad-NextToken"] = PageToken.encode(key(next)) }
    headers["Content-Type"] = "application/json"
    var writer = JSONWriter(pretty: try flag("pretty"))
    var page = elements.prefix(size).makeIterator()
    writer.writeList(count: min(size, elements.count)) { page.next().map(show) }
    return HTTPResponse(headers: headers, bytes: writer.bytes())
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

  /// Whether something of `namespace` belongs into the answer: the caller asked for it and may see it.
  func includes(_ namespace: String) -> Bool {
    let asked: String = self.namespace
    return (asked == "*" || asked == namespace) && sees(namespace)
  }

  /// The records whose id begins with the query's prefix, or all.
  func matching<Value: Sendable>(
    _ table: OrderedTable<Identifier, Shared<Value>>, _ state: StateReader
  ) throws(APIError) -> [Shared<Value>] {
    guard let prefix = query["prefix"], !prefix.isEmpty else { return table.map { $0.1 } }
    guard IdentifierPrefix(prefix) != nil else {
      throw .badRequest("\"\(prefix)\" can't begin an id: ids are hexadecimal digits and hyphens")
    }
    return state.matches(prefix, in: table)
  }
}
