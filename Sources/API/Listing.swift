internal import Codec
internal import FilterExpression
internal import HTTP
internal import Model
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

  /// One page of an ordered list, with the header that says where the next one begins.
  /// - Parameters:
  ///   - key: the token of an element: its place in the order.
  ///   - precedes: whether one token stands before another.
  func page<Element: FieldValue>(
    _ elements: [Element], index: UInt64, precedes: (String, String) -> Bool = { $0 < $1 }, key: (Element) -> String
  ) throws(APIError) -> HTTPResponse {
    var headers = indexHeaders(index)
    var elements = elements
    if try flag("reverse") { elements.reverse() }
    if let token = query["next_token"], !token.isEmpty {
      guard let start = elements.firstIndex(where: { key($0) == token }) else {
        // The element that began the page is gone: go on behind where it stood.
        let rest =
          try flag("reverse") ? elements.drop { precedes(token, key($0)) } : elements.drop { precedes(key($0), token) }
        return try cut(Array(rest), &headers, key)
      }
      elements = Array(elements[start...])
    }
    return try cut(elements, &headers, key)
  }

  /// One page of what servers have created, the oldest first; in the order of the ids where the query has a prefix.
  /// - Parameters:
  ///   - elements: in the order of their ids.
  ///   - age: the index at which an element was created, and its id.
  func chronologicalPage<Element: FieldValue>(
    _ elements: [Element], index: UInt64, age: (Element) -> (created: UInt64, id: Identifier)
  ) throws(APIError) -> HTTPResponse {
    guard (query["prefix"] ?? "").isEmpty else {
      return try page(elements, index: index) { age($0).id.description }
    }
    // Equal ages keep the order of the ids: a whole evaluation's allocations are created at one index.
    let sorted = elements.enumerated().sorted {
      (age($0.element).created, $0.offset) < (age($1.element).created, $1.offset)
    }
    func place(_ token: String) -> (UInt64, String) {
      let parts = token.split(separator: ".", maxSplits: 1)
      return (parts.first.flatMap { UInt64($0) } ?? 0, parts.count == 2 ? String(parts[1]) : "")
    }
    return try page(sorted.map(\.element), index: index, precedes: { place($0) < place($1) }) {
      "\(age($0).created).\(age($0).id)"
    }
  }

  private func cut<Element: FieldValue>(
    _ elements: [Element], _ headers: inout HTTPHeaders, _ key: (Element) -> String
  ) throws(APIError) -> HTTPResponse {
    guard let size = try integer("per_page"), size > 0, elements.count > Int(size) else {
      return try json(elements, headers: headers)
    }
    headers["X-Nomad-NextToken"] = key(elements[Int(size)])
    return try json(Array(elements.prefix(Int(size))), headers: headers)
  }

  /// Those that the query's filter selects; all when it has none.
  /// - Parameters:
  ///   - record: what the filter looks at: the whole record, also where the list shows less of it.
  ///   - filter: instead of the query's.
  func selected<Element, R: Record>(
    _ elements: [Element], by record: (Element) -> R, filter: String? = nil
  ) throws(APIError) -> [Element] {
    guard let text = filter ?? query["filter"], !text.isEmpty else { return elements }
    do throws(FilterError) {
      let filter = try FilterExpression(text)
      var found: [Element] = []
      for element in elements where try filter.selects(record(element)) { found.append(element) }
      return found
    } catch {
      throw .badRequest("the query's filter: \(error)")
    }
  }

  /// Whether something of `namespace` belongs into the answer.
  func includes(_ namespace: String) -> Bool { self.namespace == "*" || self.namespace == namespace }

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
