internal import Codec

/// What a command does with the object that it was given.
///
/// A script may name what is gone. Once the job `shop` is purged, its name still begins `shop-db`, and a node's name `db` also
/// begins the ID `db41e07a`. So a mere beginning is enough only for reading.
enum Intent {
  case reading, changing
}

/// How users refer to an object.
struct Naming {
  /// The UUID; empty if the object has only a name, as a job has.
  var id: String = ""
  /// Empty if the object has only a UUID, as an allocation has.
  var name: String = ""
  /// Tells the object from others in a list.
  var detail: String = ""

  /// Whether `text` is so much of the UUID that it does not match by chance.
  func isIdentified(by text: String) -> Bool {
    text.utf8.count >= Identifier.shortLength && id.hasPrefix(text.lowercased())
  }

  fileprivate func begins(with text: String) -> Bool { id.hasPrefix(text.lowercased()) || name.hasPrefix(text) }

  fileprivate var shown: String { name.isEmpty ? id : name }
}

extension Invocation {
  /// Returns the one object that `text` means. Every command's names, IDs and prefixes are decided here.
  ///
  /// Eight characters of an ID win over a whole name, because a copy may be named for the ID of its original. Both win over
  /// a prefix. A change by a prefix is offered to a person at a terminal, and refused otherwise.
  func resolve<Object>(
    _ text: String, _ intent: Intent, kind: String, among objects: [Object], naming: (Object) -> Naming
  ) throws(CommandFailure) -> Object {
    try requireText(text, kind: kind)
    let matches = objects.map { (object: $0, naming: naming($0)) }.filter { $0.naming.begins(with: text) }
    let identified = matches.filter { $0.naming.isIdentified(by: text) }
    let certain = identified.isEmpty ? matches.filter { $0.naming.name == text } : identified
    let candidates = certain.isEmpty ? matches : certain

    guard let match = candidates.first else {
      throw CommandFailure("No \(kind)(s) with prefix or ID \"\(text)\" found")
    }
    guard candidates.count == 1 else {
      let plural = kind.hasSuffix("y") ? kind.dropLast() + "ies" : kind + "s"
      let rows = candidates.prefix(Self.mostListedMatches).map { candidate in
        let cells = [candidate.naming.id, candidate.naming.name, candidate.naming.detail]
        return "  " + cells.filter { !$0.isEmpty }.joined(separator: "  ")
      }
      throw CommandFailure("Prefix matched multiple \(plural):\n\(Printed(list: rows))")
    }

    if certain.isEmpty, intent == .changing { try offer(match.naming, for: text, kind: kind) }
    return match.object
  }

  /// Every name begins with nothing, which is a variable that a script has not set.
  func requireText(_ text: String, kind: String) throws(CommandFailure) {
    if text.isEmpty { throw CommandFailure("The \(kind)'s name or ID is empty") }
  }

  private static let mostListedMatches: Int = 20

  /// Returns only if a person agrees to the match. `-yes` does not agree, since it was written before the match was known.
  private func offer(_ match: Naming, for text: String, kind: String) throws(CommandFailure) {
    let missing = "No \(kind) \"\(text)\" found"
    let action = command.path.joined(separator: " ")

    guard terminal.isInteractive, !has("yes"), !has("y") else {
      let ways = [
        match.name.isEmpty ? nil : "its whole name",
        match.id.isEmpty ? nil : "its ID \(match.id.prefix(Identifier.shortLength))",
      ]
      let advice = ways.compactMap { $0 }.joined(separator: " or ")
      throw CommandFailure("\(missing). To run `\(action)` on \"\(match.shown)\", give \(advice)")
    }
    guard confirm("\(missing). Run `\(action)` on \"\(match.shown)\"? [y/N] ", terminal) else {
      throw CommandFailure("Nothing was done to \(kind) \"\(match.shown)\"")
    }
  }
}

extension Identifier {
  /// The characters of `short`, which tables show.
  fileprivate static let shortLength: Int = 8
}
