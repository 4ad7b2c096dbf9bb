public import Codec
public import HCL
internal import Net
internal import Notifier

/// One `notify` block of a server: a webhook, and what it is told.
public struct NotifyConfiguration: Record {
  var name: String = ""
  var url: String = ""
  var format: String = MessageFormat.json.rawValue
  var headers: [String: String] = [:]
  var caFile: String = ""
  var uiURL: String = ""
  var topics: [String] = []
  var namespaces: [String] = []
  var alertAfter: Nanoseconds = .seconds(30)
  var recoverAfter: Nanoseconds = .seconds(60)
  var groupWait: Nanoseconds = .seconds(10)

  private static let longestWait: Nanoseconds = .hours(24)

  /// Without a name and a URL.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "URL", &url)
    v.field(3, "Format", &format)
    v.field(4, "Headers", &headers)
    v.field(5, "CAFile", &caFile)
    v.field(6, "UIURL", &uiURL)
    v.field(7, "Topics", &topics)
    v.field(8, "Namespaces", &namespaces)
    v.field(9, "AlertAfter", &alertAfter)
    v.field(10, "RecoverAfter", &recoverAfter)
    v.field(11, "GroupWait", &groupWait)
  }

  var timing: Notifier.Timing { .init(alertAfter: alertAfter, recoverAfter: recoverAfter, groupWait: groupWait) }

  /// What may stand in the block.
  public static let schema: BlockSchema = .init(
    labels: ["Name"],
    [
      string("url", "URL", required: true), string("format", "Format"), stringMap("headers", "Headers"),
      string("ca_file", "CAFile"), string("ui_url", "UIURL"), strings("topics", "Topics"),
      strings("namespaces", "Namespaces"), duration("alert_after", "AlertAfter"),
      duration("recover_after", "RecoverAfter"), duration("group_wait", "GroupWait"),
    ])

  /// What is wrong with these blocks, one sentence each. None quotes a URL or a header's value.
  public static func problems(of blocks: [NotifyConfiguration]) -> [String] {
    var names: Set<String> = []
    return blocks.flatMap { block in
      let repeated: [String] = names.insert(block.name).inserted ? [] : ["another block has this name"]
      return (repeated + block.problems).map { "server.notify \"\(block.name)\": \($0)" }
    }
  }

  private var problems: [String] {
    var found: [String] = []
    if !Self.isWord(name) { found.append("the name must have 1 to 64 letters, digits, hyphens and underscores") }
    if !Self.isHTTP(url) { found.append("url must be an http:// or https:// URL") }
    if !uiURL.isEmpty, !Self.isHTTP(uiURL) { found.append("ui_url must be an http:// or https:// URL") }
    if MessageFormat(rawValue: format) == nil { found.append("format is \"\(format)\": write \"json\" or \"slack\"") }

    let known: String = Topic.allCases.map(\.rawValue).joined(separator: ", ")
    found += topics.filter { Topic(rawValue: $0) == nil }.map { "there is no topic \"\($0)\": choose from \(known)" }
    found += namespaces.filter { $0.contains("*") }.map {
      "namespaces has \"\($0)\": write whole names, or leave it out"
    }
    for (key, value) in headers.sorted(by: { $0.key < $1.key })
    where !Self.isWord(key) || value.utf8.contains(where: { $0 < 0x20 }) {
      found.append("header \"\(key)\" has a character that a header cannot have")
    }

    let waits: KeyValuePairs<String, Nanoseconds> = [
      "alert_after": alertAfter, "recover_after": recoverAfter, "group_wait": groupWait,
    ]
    found += waits.filter { $0.value < .zero || $0.value > Self.longestWait }.map { "\($0.key) must be from 0s to 24h" }
    return found
  }

  private static func isWord(_ text: String) -> Bool {
    (1...64).contains(text.utf8.count)
      && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) }
  }

  private static func isHTTP(_ url: String) -> Bool {
    let parts: URLParts = .init(url)
    return parts.isHTTP && !parts.hostAndPort.isEmpty && url.utf8.allSatisfy { $0 > 0x20 }
  }

  /// Whether this webhook is told of something. `namespaces` narrows only what has a namespace.
  func subscribes(to observation: Observation) -> Bool {
    guard topics.isEmpty || topics.contains(observation.topic.rawValue) else { return false }
    return namespaces.isEmpty || observation.namespace.map(namespaces.contains) ?? true
  }

  /// Without secrets: the URL of a webhook is usually its password.
  public var redacted: NotifyConfiguration {
    var result: NotifyConfiguration = self
    result.url = "<redacted>"
    result.headers = headers.mapValues { _ in "<redacted>" }
    return result
  }
}
