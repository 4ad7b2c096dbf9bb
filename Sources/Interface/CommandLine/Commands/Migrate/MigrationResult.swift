internal import Codec

/// What became, or would become, of one object in a migration.
struct MigrationResult: Record {
  enum Status: String, CaseIterable {
    case copied
    case wouldCopy = "would copy"
    case wouldRun = "would run"
    case unchanged
    /// It exists here and differs.
    case kept
    /// The job is valid, but the nodes that are here now cannot run all of it.
    case wouldNotRun = "would not run"
    case refused

    var isProblem: Bool { self == .kept || self == .wouldNotRun || self == .refused }
  }

  var kind: String = ""
  /// Empty for an object that belongs to none.
  var namespace: String = ""
  var name: String = ""
  var status: Status = .refused
  /// What stands in the way.
  var obstacles: [String] = []
  var notes: [String] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Kind", &kind)
    v.field(2, "Namespace", &namespace, .omitEmpty)
    v.field(3, "Name", &name)
    var word: String = status.rawValue
    v.field(4, "Status", &word)
    status = Status(rawValue: word) ?? status
    v.field(5, "Obstacles", &obstacles, .emptyCollection)
    v.field(6, "Notes", &notes, .emptyCollection)
  }

  var text: Printed {
    let status: String = status.rawValue + String(repeating: " ", count: 15 - status.rawValue.count)
    let head: String =
      "\(status)\(kind) \(name)" + (namespace.isEmpty || namespace == "default" ? "" : " (namespace \(namespace))")
    return Printed(list: [head] + (obstacles + notes.map { "note: \($0)" }).map { "    \($0)" })
  }

  /// Takes a server's refusal as the obstacles.
  mutating func refuse(_ error: APIError) {
    let lines: [Substring] = error.text.split(separator: "\n")
    let items: [Substring] = lines.filter { $0.hasPrefix("* ") }.map { $0.dropFirst(2) }
    obstacles += (items.isEmpty ? lines : items).map(String.init)
    status = .refused
  }
}
