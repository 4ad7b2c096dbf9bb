internal import Codec
internal import Model

/// The flags of `alloc logs` and `job logs` that the node acts on.
struct LogFilter: Sendable {
  static let flags: [Flag] = [
    .value(
      "since", "time",
      "Print only lines from this time on: a duration ago, such as 10m or 1d, a date in UTC, or an RFC 3339 time."),
    .value("until", "time", "Print only lines before this time, in the same forms."),
    .value("grep", "pattern", "Print only lines that match this regular expression."),
    .bool("timestamps", "Begin each line with the time at which it was written, in UTC."),
  ]

  /// As parameters of `/v1/client/fs/logs`.
  private(set) var query: [String: String] = [:]

  var isEmpty: Bool { query.isEmpty }

  /// No filter.
  init() {}

  init(_ invocation: Invocation) throws {
    // Durations are resolved once, so that all requests to all nodes mean the same time.
    let now: Timestamp = .init(nanoseconds: invocation.clock())
    var bounds: [Timestamp] = []
    for name in ["since", "until"] {
      guard let text = invocation.parsed.value(name) else { continue }
      guard let time = Timestamp(logBound: text, now: now) else {
        throw UsageError("-\(name) is \"\(text)\": \(Timestamp.logBoundForms)")
      }
      query[name] = time.description
      bounds.append(time)
    }
    if bounds.count == 2, bounds[0] >= bounds[1] { throw UsageError("-since must be earlier than -until") }
    if query["until"] != nil, invocation.has("f") { throw UsageError("give one of -f and -until") }

    query["grep"] = invocation.parsed.value("grep")
    if invocation.has("timestamps") { query["timestamps"] = "true" }
  }
}

/// The node has answered a search with the log's bytes, as Nomad does.
struct LogSearchUnsupported: Error, CustomStringConvertible {
  var description: String {
    "the node does not have -since, -until, -grep and -timestamps: leave them out"
  }
}

extension LogLines {
  /// Whether it stands for lines that the rotation deleted before they were read.
  var isGap: Bool { data.bytes.isEmpty && remaining == nil }
}

extension APIClient {
  /// Searches a log on its node.
  /// - Parameter each: gets every frame, also the last, which has no data.
  /// - Throws: `LogSearchUnsupported`, before any frame.
  func search(_ log: TaskLog.Name, _ query: [String: String], each: (LogLines) -> Void) throws {
    let path: String = "/v1/client/fs/logs/\(log.allocation)"
    let base: [String: String] = ["task": log.task, "type": log.kind, "lines": "true"]

    func read(_ query: [String: String], each: (LogLines) -> Void) throws {
      var splitter: ObjectSplitter = .init()
      var isSupported: Bool = false
      try stream(path, query.merging(base) { $1 }, namespace: log.namespace) { chunk in
        for text in splitter.add(chunk) {
          // Nomad's frames have an `Offset` in the place of `End`.
          isSupported = isSupported || (try? JSON.decode(JSONValue.self, from: text))?["End"] != nil
          if isSupported, let frame = try? JSON.decode(LogLines.self, from: text) { each(frame) }
        }
      }
      if !isSupported { throw LogSearchUnsupported() }
    }

    // Nomad would follow for ever, without a frame to show. So it is first asked for what lies beyond the log's end.
    if query["follow"] == "true" { try read(["file": "\(Int32.max)", "offset": "\(Int64(1) << 60)"]) { _ in } }
    try read(query, each: each)
  }
}
