import Codec
import HCL

/// One place at which a block may stand: the blocks from the root down to it.
struct BlockPlace {
  struct Step {
    var name: String
    var nested: NestedSchema
    var schema: BlockSchema
  }

  var rootName: String
  var root: BlockSchema
  var steps: [Step] = []

  var schema: BlockSchema { steps.last?.schema ?? root }
  var path: String { ([rootName] + steps.map(\.name)).joined(separator: ".") }

  /// Nil for an attribute, and for a block without a schema.
  func child(_ name: String) -> BlockPlace? {
    guard let nested = schema.blocks[name] else { return nil }
    switch nested.kind {
    case .one(let inner), .many(let inner), .keyed(let inner):
      return BlockPlace(
        rootName: rootName, root: root, steps: steps + [Step(name: name, nested: nested, schema: inner())])
    case .stringMap, .stringsMap, .free, .driverConfig: return nil
    }
  }

  /// This block in the JSON of a file that has one of each block on the way, labelled "x".
  func block(in document: JSONValue) -> JSONObject? {
    var value: JSONValue? = document
    for step in steps {
      value = value?[step.nested.key]
      if case .many = step.nested.kind { value = value?.arrayValue?.first }
      if case .keyed = step.nested.kind { value = value?["x"] }
    }
    return value?.objectValue
  }
}

/// A reference page made of a schema, the meanings of its names and the defaults that the code applies.
struct SchemaPage {
  /// A block with its defaults, once for each case that has its own. The first case has no name.
  typealias Defaults = (BlockPlace) throws -> [(name: String, block: JSONObject)]
  /// What the code does when an attribute is set.
  typealias Probe = (BlockPlace, AttributeSchema) throws -> Meanings.Effect

  private(set) var paragraphs: [String]
  /// Where the meanings and the code disagree.
  private(set) var problems: [String] = []

  private let sections: [Meanings.Section]
  private let probe: Probe?
  private var places: [Int: [BlockPlace]] = [:]
  private var parents: [Int: Set<Int>] = [:]

  init(_ root: BlockPlace, _ meanings: Meanings, defaults: Defaults, probe: Probe? = nil) throws {
    (paragraphs, sections, self.probe) = ([meanings.introduction], meanings.sections, probe)
    try visit(root, parent: nil)
    for (index, section) in sections.enumerated() {
      guard let found = places[index] else {
        problems.append("there is no block \(section.keys[0])")
        continue
      }
      // A job's and a loose task's blocks are moved into groups; the defaults are applied there.
      let ordered = found.sorted {
        ($0.path.contains(".group") ? 0 : 1, $0.steps.count) < ($1.path.contains(".group") ? 0 : 1, $1.steps.count)
      }
      var cases: [(name: String, block: JSONObject)] = []
      for place in ordered where cases.isEmpty { cases = try defaults(place) }
      var rows: [[String]] = []
      var blocks: [String] = []
      for row in section.rows {
        if let block = mention(of: row, at: ordered[0]) {
          blocks.append(block)
        } else {
          rows.append(cells(of: row, at: ordered[0], cases))
        }
      }

      let links = (parents[index] ?? []).sorted().map { "[\(sections[$0].title)](\(sections[$0].anchor))" }
      paragraphs += ["## \(section.title)"] + section.paragraphs
      if !links.isEmpty { paragraphs.append("Allowed in: \(links.joined(separator: ", ")).") }
      if !rows.isEmpty { paragraphs.append(Reference.table(["name", "type", "default", "meaning"], rows)) }
      if !blocks.isEmpty { paragraphs.append("Contains: \(blocks.joined(separator: ", ")).") }
    }
    problems = Set(problems).sorted()
  }

  /// The section with the longest key that the path ends in.
  private func section(of place: BlockPlace) -> Int? {
    sections.enumerated().flatMap { index, section in
      section.keys.filter { ("." + place.path).hasSuffix("." + $0) }.map { (length: $0.count, index: index) }
    }.max { $0.length < $1.length }?.index
  }

  private mutating func visit(_ place: BlockPlace, parent: Int?) throws {
    guard let index = section(of: place) else { return problems.append("\(place.path) has no section") }
    places[index, default: []].append(place)
    if let parent { parents[index, default: []].insert(parent) }
    let (schema, section) = (place.schema, sections[index])
    problems += Meanings.mismatches(
      section.names, Set(schema.attributes.keys).union(schema.blocks.keys), in: section.keys[0])
    for row in section.rows {
      for name in row.names {
        if let child = place.child(name), row.effect == .acts {
          try visit(child, parent: index)
        } else {
          try compare(row.effect, of: name, at: place)
        }
      }
    }
  }

  private mutating func compare(_ stated: Meanings.Effect, of name: String, at place: BlockPlace) throws {
    if let child = place.child(name) {
      for inner in Set(child.schema.attributes.keys).union(child.schema.blocks.keys) {
        try compare(stated, of: inner, at: child)
      }
    } else if let attribute = place.schema.attributes[name], let found = try probe?(place, attribute), found != stated {
      problems.append("\(place.path).\(name): its effect is \"\(found)\", and its meaning says \"\(stated)\"")
    }
  }

  /// A link to a block that only its own section describes, with its type. Nil for any other row.
  private func mention(of row: Meanings.Row, at place: BlockPlace) -> String? {
    guard row.meaning == ".", let child = place.child(row.names[0]), let step = child.steps.last,
      let index = section(of: child)
    else { return nil }

    let keys: [String] = row.names.compactMap { place.schema.blocks[$0]?.key }
    let notes: [String] = [Self.describe(step), row.statedDefault ?? "", Self.jsonNote(keys, for: row)]
    let text: String = notes.filter { !$0.isEmpty }.joined(separator: ", ")
    return "[\(row.title)](\(sections[index].anchor)) (\(text))"
  }

  private mutating func cells(of row: Meanings.Row, at place: BlockPlace, _ cases: [(name: String, block: JSONObject)])
    -> [String]
  {
    guard row.effect == .acts else { return [row.title, "", "", row.text] }
    if let child = place.child(row.names[0]), let step = child.steps.last, let index = section(of: child) {
      let keys: [String] = row.names.compactMap { place.schema.blocks[$0]?.key }
      let link: String = "[\(row.title)](\(sections[index].anchor))"
      return [Self.nameCell(link, keys, for: row), Self.describe(step), row.statedDefault ?? "", row.text]
    }
    let attributes = row.names.compactMap { place.schema.attributes[$0] }
    let derived = Self.distinct(attributes.map { Self.defaultText(of: $0, cases) })
    if let stated = row.statedDefault, stated.wholeMatch(of: /`[^`<]*`/) != nil,
      !["", "`0`", "`0s`", "`false`"].contains(derived)
    {
      problems.append("\(place.path).\(row.names[0]): the code gives the default \(derived): remove \(stated)")
    }
    // A shorthand has no member of its own.
    let keys: [String] = attributes.map(\.key).filter { $0.first?.isUppercase == true }
    let types: String = Self.distinct(attributes.map { Self.describe($0.kind) })
    return [Self.nameCell(row.title, keys, for: row), types, row.statedDefault ?? derived, row.text]
  }

  private static func nameCell(_ title: String, _ keys: [String], for row: Meanings.Row) -> String {
    let note: String = jsonNote(keys, for: row)
    return note.isEmpty ? title : "\(title) (\(note))"
  }

  /// Names the row's members in JSON. Empty if they are its names in CamelCase, which the page's introduction states.
  private static func jsonNote(_ keys: [String], for row: Meanings.Row) -> String {
    let usual: [String] = row.names.map { camelCase($0) }
    if keys.isEmpty || keys == usual { return "" }
    return "JSON " + distinct(keys.map { "`\($0)`" })
  }

  private static func camelCase(_ name: String) -> String {
    var result: String = ""
    for word in name.split(separator: "_") {
      result += word.prefix(1).uppercased()
      result += String(word.dropFirst())
    }
    return result
  }

  private static func distinct(_ texts: [String]) -> String {
    texts.reduce(into: [String]()) { if !$0.contains($1) { $0.append($1) } }.joined(separator: ", ")
  }

  private static func defaultText(of attribute: AttributeSchema, _ cases: [(name: String, block: JSONObject)]) -> String
  {
    if attribute.isRequired { return "required" }
    let texts = cases.map { literal($0.block[attribute.key], attribute.kind) }
    let others = zip(cases, texts).filter { $1 != texts[0] }.map { "\($0.name): \($1.isEmpty ? "none" : $1)" }
    return (texts.prefix(1) + others).joined(separator: "; ")
  }

  /// A value as a file has it; empty for none.
  private static func literal(_ value: JSONValue?, _ kind: AttributeSchema.Kind) -> String {
    switch (value, kind) {
    case (.int(let count)?, .duration):
      "`\(Nanoseconds(count).description.replacing("m0s", with: "m").replacing("h0m", with: "h"))`"
    case (.int(let number)?, _): "`\(number)`"
    case (.bool(let flag)?, _): "`\(flag)`"
    case (_, .bool): "`false`"
    case (.string(let text)?, _) where !text.isEmpty: "`\(text)`"
    case (.array(let elements)?, _) where !elements.isEmpty: "`\(elements.compactMap(\.stringValue))`"
    default: ""
    }
  }

  private static func describe(_ kind: AttributeSchema.Kind) -> String {
    switch kind {
    case .string: "string"
    case .bool: "bool"
    case .int: "integer"
    case .duration: "duration"
    case .strings: "list of strings"
    case .ints: "list of integers"
    case .stringMap: "map of strings"
    case .stringsMap: "map of lists"
    case .freeMap: "map"
    case .free: "any"
    }
  }

  private static func describe(_ step: BlockPlace.Step) -> String {
    let noun = if case .one = step.nested.kind { "block" } else { "blocks" }
    return step.schema.labels.isEmpty ? noun : "labelled " + noun
  }
}
