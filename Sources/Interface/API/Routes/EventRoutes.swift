internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let eventRoutes: [Route] = [
  Route([.get], "/v1/event/stream", .server, EventRights.subscription) { request, context in
    let filter = try EventFilter(request)
    let index: UInt64 = try request.integer("index", clampedTo: 0...UInt64(Int64.max)) ?? 0
    let server = try context.theServer()
    let broker = server.events
    return HTTPResponse(
      headers: ["Content-Type": "application/json"],
      // One JSON document a line: the events of one entry of the log, or `{}` after a while without any.
      body: .stream { writer in
        let encoded = context.encodedEvents
        encoded.followerCame()
        defer { encoded.followerLeft() }
        try await follow(broker.follow(from: index, withHealth: filter.wantsHealth), to: writer, pulse: "{}\n") {
          entry in
          // The rights of this moment: the entry may be the one that took some away.
          guard let rights = try? server.acl.refreshed(request.caller).rights else { return }
          let state: StateReader = server.reader
          let line = encoded.message(of: entry) { filter.includes($0) && EventRights.allows($0, rights, in: state) }
          try await line?.send(to: writer)
        }
      })
  }.measured(nil, "event.read")
]

/// What a follower asked for: topics with keys, in a namespace.
private struct EventFilter: Sendable {
  private static let topics = ["*"] + ChangeEvent.topics
  /// Topics that clients ask for among others, and of which this version has no events.
  private static let emptyTopics = [
    "NodeDrain", "Operator",
  ]

  /// Keys by topic; "*" stands for all of either.
  private var wanted: [(topic: String, key: String)] = []
  private let namespace: String

  init(_ request: APIRequest) throws(APIError) {
    namespace = request.namespace
    for text in request.query.all("topic") {
      let parts = text.split(atASCII: ":", omittingEmptySubsequences: false).map(String.init)
      guard parts.count <= 2 else {
        throw .badRequest("Invalid key value pair for topic \"\(text)\": write Topic or Topic:key, with one colon")
      }
      guard Self.topics.contains(parts[0]) || Self.emptyTopics.contains(parts[0]) else {
        throw .badRequest("Invalid topic \"\(parts[0])\": it is one of \(Self.topics.joined(separator: ", "))")
      }
      wanted.append((parts[0], parts.count > 1 && !parts[1].isEmpty ? parts[1] : "*"))
    }
    if wanted.isEmpty { wanted = [("*", "*")] }
  }

  /// Only who names the topic gets it: Nomad's clients expect each index once, and in order.
  var wantsHealth: Bool { wanted.contains { $0.topic == ChangeEvent.healthTopic.description } }

  func includes(_ event: Event) -> Bool {
    guard namespace == "*" || event.namespace.isEmpty || event.namespace == namespace else { return false }
    return wanted.contains { topic, key in
      (topic == "*" || topic == event.topic)
        && (key == "*" || key == event.key || event.filterKeys.contains(key)
          || event.payload.change?.subject.unlistedKeys.contains(key) == true)
    }
  }
}

/// The events of one entry.
struct EventMessage: Record {
  var index: UInt64 = 0
  var events: [Event] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(2, "Events", &events)
  }
}

/// One changed record.
struct Event: Record {
  var topic = ""
  var type = ""
  var key = ""
  var namespace = ""
  /// Other keys that the event is found by: the job of an allocation.
  var filterKeys: [String] = []
  var index: UInt64 = 0
  var payload = EventPayload()

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Topic", &topic)
    v.field(2, "Type", &type)
    v.field(3, "Key", &key)
    v.field(4, "Namespace", &namespace)
    v.field(5, "FilterKeys", &filterKeys)
    v.field(6, "Index", &index)
    v.field(7, "Payload", &payload)
  }
}

/// An object with the record, and for a purged job or any variable `Deleted`. It is written, never read.
struct EventPayload: Record {
  var change: ChangeEvent?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    guard let change else { return }
    Self.visit(change.subject.record, named: change.payloadName, &v)
    var isDeletion: Bool = change.isDeletion
    if isDeletion || change.subject.record is VariableMetadata { v.field(2, "Deleted", &isDeletion) }
  }

  private static func visit(_ record: some Record, named name: StaticString, _ v: inout some FieldVisitor) {
    var record = record
    v.field(1, name, &record)
  }

  static func == (left: EventPayload, right: EventPayload) -> Bool { JSON.encode(left) == JSON.encode(right) }
}

/// The events of an entry, as the API shows them.
func events(of changes: Changes) -> [Event] {
  changes.events.map { change in
    Event(
      topic: change.topic.description, type: change.type, key: change.subject.key, namespace: change.subject.namespace,
      filterKeys: change.subject.filterKeys, index: changes.index, payload: EventPayload(change: change))
  }
}
