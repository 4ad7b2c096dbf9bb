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
    /// It is not copied, or not yet, and the operator is told what to do about it.
    case left

    var isProblem: Bool { self == .kept || self == .wouldNotRun || self == .refused }
  }

  /// Something that only the operator can do.
  struct Chore: Record {
    var text: String = ""
    /// Lines for a shell, in their order.
    var commands: [String] = []
    /// The text where several objects share it.
    var plural: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Text", &text)
      v.field(2, "Commands", &commands, .emptyCollection)
    }
  }

  var kind: String = ""
  /// Empty for an object that belongs to none.
  var namespace: String = ""
  var name: String = ""
  var status: Status = .refused
  /// What stands in the way.
  var obstacles: [String] = []
  var notes: [String] = []
  var chores: [Chore] = []
  /// Of a job in a dry run.
  var differences: [JobDifference.Finding] = []
  /// Whether one of the chores says what to do about the obstacles.
  var hasAdvice: Bool = false

  /// Whether the object is here as it is in Nomad, or would be after a real run.
  var isHere: Bool { ![.kept, .refused, .left].contains(status) }

  var title: String {
    "\(kind) \(name)" + (namespace.isEmpty || namespace == "default" ? "" : " (namespace \(namespace))")
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Kind", &kind)
    v.field(2, "Namespace", &namespace, .omitEmpty)
    v.field(3, "Name", &name)
    var word: String = status.rawValue
    v.field(4, "Status", &word)
    status = Status(rawValue: word) ?? status
    v.field(5, "Obstacles", &obstacles, .emptyCollection)
    v.field(6, "Notes", &notes, .emptyCollection)
    v.field(7, "ToDo", &chores, .emptyCollection)
    v.field(8, "Differences", &differences, .emptyCollection)
  }

  var text: Printed {
    let status: String = status.rawValue + String(repeating: " ", count: 15 - status.rawValue.count)
    let lines: [String] = obstacles + notes.map { "note: \($0)" } + differences.map { "differs: \($0.line)" }
    return Printed(list: [status + title] + lines.map { "    \($0)" })
  }

  /// Adds to the operator's list. Objects with the same `text` share an item there, so it should name none.
  /// - Parameter text: as for `inflected`.
  mutating func ask(_ text: String, _ commands: [String] = []) {
    chores.append(
      Chore(text: inflected(text, isPlural: false), commands: commands, plural: inflected(text, isPlural: true)))
  }

  /// Says what to do about the obstacles.
  mutating func advise(_ text: String, _ commands: [String]) {
    ask(text, commands)
    hasAdvice = true
  }

  /// Leaves the whole object to the operator.
  mutating func leave(_ text: String, _ commands: [String] = []) {
    ask(text, commands)
    status = .left
  }

  /// Takes a server's refusal as the obstacles.
  mutating func refuse(_ error: APIError) {
    let lines: [Substring] = error.text.split(separator: "\n")
    let items: [Substring] = lines.filter { $0.hasPrefix("* ") }.map { $0.dropFirst(2) }
    obstacles += (items.isEmpty ? lines : items).map(String.init)
    status = .refused
  }
}

/// A text in one number. It has both forms where they differ, as in `<It is|They are> here`.
func inflected(_ text: String, isPlural: Bool) -> String {
  let pieces: [Substring] = text.split(separator: "<", omittingEmptySubsequences: false)
  return pieces.dropFirst().reduce(String(pieces.first ?? "")) { done, piece in
    let forms: [Substring] = piece.prefix { $0 != ">" }.split(separator: "|", omittingEmptySubsequences: false)
    guard forms.count == 2, let end = piece.firstIndex(of: ">") else { return done + "<" + piece }
    return done + forms[isPlural ? 1 : 0] + piece[end...].dropFirst()
  }
}

extension [MigrationResult] {
  /// The list of what is left to do, and a last line with the counts.
  func conclusion(isDryRun: Bool) -> Printed {
    var texts: [String] = []
    var items: [String: (titles: [String], commands: [String], plural: String)] = [:]
    for result in self {
      let advice: String = "See the reasons above, and migrate again when they are gone."
      let problem = MigrationResult.Chore(text: advice, plural: advice)
      for chore in (result.status.isProblem && !result.hasAdvice ? [problem] : []) + result.chores {
        if items[chore.text] == nil { texts.append(chore.text) }
        if items[chore.text]?.titles.last != result.title {
          items[chore.text, default: ([], [], chore.plural)].titles.append(result.title)
        }
        items[chore.text]?.commands += chore.commands
      }
    }
    var lines: [String] = texts.isEmpty ? [] : ["", isDryRun ? "Left to do after a real run:" : "Left to do:"]
    for (place, text) in texts.enumerated() {
      guard let item = items[text] else { continue }
      // A command that several objects share comes once, after those that must precede it.
      var seen: Set<String> = []
      let commands: [String] = item.commands.reversed().filter { seen.insert($0).inserted }.reversed()
      lines += [
        "", "\(place + 1). \(item.titles.joined(separator: ", "))", "   \(item.titles.count > 1 ? item.plural : text)",
      ]
      lines += commands.map { "     \($0)" }
    }
    if contains(where: { !$0.differences.isEmpty }) {
      lines += ["", "The differences are explained in \(JobDifference.page)."]
    }
    let counts: [String] = MigrationResult.Status.allCases.compactMap { status in
      let number: Int = count { $0.status == status }
      return number == 0 ? nil : "\(number) \(status.rawValue)"
    }
    let head: String = isDryRun ? "Dry run, nothing was changed: " : texts.isEmpty ? "Done: " : "Not finished: "
    let rest: String =
      texts.isEmpty ? "" : "; \(texts.count) \(texts.count == 1 ? "thing" : "things") to do, listed above"
    return Printed(
      list: lines + ["", head + (counts.isEmpty ? "nothing found" : counts.joined(separator: ", ")) + rest])
  }
}
