/// The prose of a reference page, from a file in `Data`:
///
///     The page's introduction, in Markdown.
///     == restart                         a section: the ends of the paths at which its block stands
///     > What the block is for.           a paragraph; each section needs one
///     delay | meaning                    the default is taken from the code
///     name | default | meaning           a default that the code does not give by itself; `-` for none
///     name | type | default | meaning    for drivers, which have no schema
///     block | .                          a block that its own section describes: only a link to that
///     a, b | Refused.                    several names in one row
///
/// A meaning that begins with "Refused" or "No effect" also covers everything in a block of that name.
struct Meanings {
  enum Effect { case acts, none, refused }

  struct Row {
    var names: [String]
    var type: String?
    var statedDefault: String?
    var meaning: String

    var effect: Effect { meaning.hasPrefix("Refused") ? .refused : meaning.hasPrefix("No effect") ? .none : .acts }
    var title: String { names.map { "`\($0)`" }.joined(separator: ", ") }
    var text: String {
      effect == .acts ? meaning : meaning.replacing(/^(Refused|No effect)/) { "**\($0.1)**" }
    }
  }

  struct Section {
    var keys: [String]
    var paragraphs: [String] = []
    var rows: [Row] = []

    var names: [String] { rows.flatMap(\.names) }
    var title: String { keys.map { $0.first?.isUppercase == true ? $0 : "`\($0)`" }.joined(separator: ", ") }
    var anchor: String { "#" + Pages.anchor(of: title) }
  }

  struct Malformed: Error { let line: String }

  private(set) var introduction = ""
  private(set) var sections: [Section] = []

  init(file name: String) throws { try self.init(Pages.data(name)) }

  init(_ text: String) throws {
    func list(_ text: some StringProtocol) -> [String] { String(text).split(separator: ", ").map(String.init) }
    let parts = text.split(separator: "\n== ")
    introduction = String(parts[0].dropLast(parts[0].hasSuffix("\n") ? 1 : 0))
    for lines in parts.dropFirst().map({ $0.split(separator: "\n") }) {
      var section = Section(keys: list(lines[0]))
      for line in lines.dropFirst() {
        if line.hasPrefix("> ") {
          section.paragraphs.append(String(line.dropFirst(2)))
          continue
        }
        let cells = line.split(separator: " | ").map(String.init)
        guard (2...4).contains(cells.count), line.hasSuffix(".") else { throw Malformed(line: String(line)) }
        let stated = cells.count > 2 ? cells[cells.count - 2] : nil
        section.rows.append(
          Row(
            names: list(cells[0]), type: cells.count == 4 ? cells[1] : nil, statedDefault: stated == "-" ? "" : stated,
            meaning: cells[cells.count - 1]))
      }
      guard !section.paragraphs.isEmpty else { throw Malformed(line: "== \(lines[0])") }
      sections.append(section)
    }
  }

  /// How the names that have a meaning differ from those that the code reads.
  static func mismatches(_ described: [String], _ read: some Sequence<String>, in place: String) -> [String] {
    let twice = Set(described.filter { name in described.count { $0 == name } > 1 })
    return Set(read).subtracting(described).sorted().map { "\(place): \($0) has no meaning" }
      + Set(described).subtracting(read).sorted().map { "\(place): there is no \($0)" }
      + twice.sorted().map { "\(place): \($0) has several meanings" }
  }
}
