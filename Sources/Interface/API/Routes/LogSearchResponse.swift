internal import Codec
internal import HTTP
internal import Lifecycle
internal import Model
internal import Workload

// `GET /v1/client/fs/logs/:id` with a parameter that asks for lines and not for bytes.

extension APIRequest {
  /// Nil for a request of the log's bytes as they are.
  func logQuery(file: Int?, offset: Int64) throws -> LogQuery? {
    var search: LogQuery = .init()
    search.since = try logTime("since")
    search.until = try logTime("until")
    if let text = query["grep"], !text.isEmpty { search.pattern = try LinePattern(text) }
    search.tail = try integer("tail", in: 0...Int(Int32.max))
    search.showsTimes = try flag("timestamps")

    let hasFilter: Bool = search.since != nil || search.until != nil || search.pattern != nil || search.tail != nil
    guard try hasFilter || search.showsTimes || flag("lines") else { return nil }
    guard query["origin"] != "end", file != nil || offset == 0 else {
      throw APIError.badRequest("a search of lines takes tail, or file with offset, and not origin=end or offset alone")
    }

    search.start = file.map { (file: $0, offset: offset) }
    search.length = try integer("length", in: 0...Int64(1 << 62))
    search.limit = try integer("limit", in: 1...Int(Int32.max))
    search.waitsForLineEnd = try flag("whole_lines")
    // Nothing that is written from now on can be before a time that has passed.
    search.follows = try flag("follow") && search.until.map { $0 > Moment.now.wall } ?? true
    if search.follows, search.limit != nil { throw APIError.badRequest("give follow or limit, not both") }
    return search
  }

  /// The lines as they are found: plain text with `plain=true`, else JSON frames, one after the other.
  func response(of search: LogSearch, plainHeaders: HTTPHeaders) throws(APIError) -> HTTPResponse {
    let isPlain: Bool = try flag("plain")
    var headers: HTTPHeaders = isPlain ? plainHeaders : ["Content-Type": "application/json"]
    // The UI of a 0.5 agent shows filtered lines only with this header.
    headers["X-Serai-Log-Search"] = "true"

    return HTTPResponse(
      headers: headers,
      body: .stream { writer in
        var search: LogSearch = search
        while let frames = try await search.next() {
          let bytes: [UInt8] = frames.flatMap { isPlain ? $0.data.bytes : JSON.encode($0) }
          if !bytes.isEmpty { try await writer.write(bytes) }
        }
      })
  }

  private func logTime(_ name: String) throws(APIError) -> Timestamp? {
    guard let text = query[name], !text.isEmpty else { return nil }
    guard let time = Timestamp(logBound: text, now: Moment.now.wall) else {
      throw .badRequest("the query's \(name) is \"\(text)\": \(Timestamp.logBoundForms)")
    }
    return time
  }
}
