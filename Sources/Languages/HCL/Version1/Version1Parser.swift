extension HCLParser {
  /// Parses a file in HCL 1, the language of agent configuration. It has literals only: `${…}` is plain text, a bare name may
  /// contain dots, names and labels may be quoted, and line ends have no meaning.
  ///
  /// A file that is not HCL 1 but is valid HCL 2 (with arithmetic or `null`, for example) is parsed as HCL 2.
  public static func parseVersion1(_ source: SourceFile) -> Parsed<Body> {
    // The HCL 2 lexer explains what is wrong with the encoding.
    guard isPlainUTF8(source.bytes) else { return parse(source, asFirstVersion: true) }
    do throws(Diagnostic) {
      var parser = Version1Parser(source)
      return Parsed(result: try parser.file(), diagnostics: [])
    } catch {
      let version2 = parse(source, asFirstVersion: true)
      guard version2.diagnostics.hasErrors else { return version2 }
      let empty = SourceRange(file: source.name, start: .start, end: .start)
      return Parsed(result: Body(range: empty, endRange: empty), diagnostics: [error])
    }
  }

  /// Whether the bytes are UTF-8 without NUL, with LF or CR LF as line ends.
  private static func isPlainUTF8(_ bytes: [UInt8]) -> Bool {
    String(validating: bytes, as: UTF8.self) != nil && !bytes.contains(0)
      && !zip(bytes, bytes.dropFirst()).contains { $0 == UInt8(ascii: "\r") && $1 != UInt8(ascii: "\n") }
  }
}

/// A recursive-descent parser for HCL 1 that builds the same tree as the HCL 2 parser. It stops at the first error.
private struct Version1Parser {
  private var scanner: Version1Scanner
  private var nesting: Int = 0

  init(_ source: SourceFile) { scanner = Version1Scanner(source) }

  mutating func file() throws(Diagnostic) -> Body {
    let items = try items()
    guard scanner.peek() == nil else {
      throw scanner.error("Unexpected closing brace", "No block is open here: remove the brace.")
    }
    return Body(items: items, range: scanner.range(from: .start), endRange: scanner.range(from: scanner.position))
  }

  /// Attributes and blocks up to a closing brace or the end of the file.
  private mutating func items() throws(Diagnostic) -> [Body.Item] {
    var items: [Body.Item] = []
    try scanner.skipTrivia()
    while scanner.peek() != nil, !scanner.isAt("}") {
      items.append(try item())
      try scanner.skipTrivia()
      if scanner.accept(",") { try scanner.skipTrivia() }
    }
    return items
  }

  private mutating func item() throws(Diagnostic) -> Body.Item {
    var keys: [(text: String, range: SourceRange)] = []
    while true {
      let start = scanner.position
      guard let text = try scanner.quotedString() ?? scanner.word() else { break }
      keys.append((text, scanner.range(from: start)))
      try scanner.skipTrivia()
    }
    guard let name = keys.first, let last = keys.last else {
      throw scanner.error("Expected an argument or a block", "Write name = value, or name { … } for a block.")
    }
    if keys.count == 1, scanner.accept("=") {
      let value = try value()
      return .attribute(
        Attribute(name: name.text, expression: value, nameRange: name.range, range: .between(name.range, value.range)))
    }
    guard scanner.isAt("{"), keys.count <= HCLParser.maximumNesting else {
      throw Diagnostic(
        .error, "Expected an argument or a block",
        "After \"\(name.text)\", write = and a value, or { to start a block.", subject: name.range)
    }
    let labels = keys.dropFirst()
    return .block(
      Block(
        type: name.text, labels: labels.map(\.text), body: try braces(levels: keys.count), typeRange: name.range,
        labelRanges: labels.map(\.range), headerRange: .between(name.range, last.range)))
  }

  private mutating func descend(_ levels: Int) throws(Diagnostic) {
    nesting += levels
    guard nesting <= HCLParser.maximumNesting else {
      throw scanner.error("Nested too deeply", "Blocks and lists can have \(HCLParser.maximumNesting) levels at most.")
    }
  }

  /// - Parameter levels: how much the braces add to the nesting. Each label of a block counts as a level.
  private mutating func braces(levels: Int = 1) throws(Diagnostic) -> Body {
    let start = scanner.position
    _ = scanner.accept("{")
    let opening = scanner.range(from: start)
    try descend(levels)
    defer { nesting -= levels }
    let items = try items()
    let end = scanner.position
    guard scanner.accept("}") else {
      throw Diagnostic(
        .error, "Unclosed block", "This block has no closing brace before the end of the file.", subject: opening)
    }
    return Body(items: items, range: scanner.range(from: start), endRange: scanner.range(from: end))
  }

  private mutating func value() throws(Diagnostic) -> Expression {
    try scanner.skipTrivia()
    if scanner.isAt("{") { return Self.object(try braces()) }
    if scanner.isAt("[") { return try list() }
    let start = scanner.position
    return .constant(try literal(), range: scanner.range(from: start))
  }

  private mutating func literal() throws(Diagnostic) -> Value {
    if let text = try scanner.quotedString() { return .string(text) }
    if let text = try scanner.heredoc() { return .string(text) }
    if let number = try scanner.number() { return .number(number) }
    let start = scanner.position
    guard let flag = scanner.word().flatMap({ Bool($0) }) else {
      throw scanner.error(
        "Invalid value", "Write a string in quotes, a number, true, false, a list or an object here.", from: start)
    }
    return .bool(flag)
  }

  private mutating func list() throws(Diagnostic) -> Expression {
    let start = scanner.position
    _ = scanner.accept("[")
    try descend(1)
    defer { nesting -= 1 }
    var elements: [Expression] = []
    try scanner.skipTrivia()
    while !scanner.accept("]") {
      elements.append(try value())
      try scanner.skipTrivia()
      guard scanner.accept(",") || scanner.isAt("]") else {
        throw scanner.error("Expected a comma", "Write a comma before the next element, or ] to end the list.")
      }
      try scanner.skipTrivia()
    }
    return Expression(.tuple(elements), scanner.range(from: start))
  }

  /// A body used as a value. A block in it becomes a member, with one more level of objects for each label.
  private static func object(_ body: Body) -> Expression {
    func member(_ name: String, _ range: SourceRange, _ value: Expression) -> Expression.ObjectItem {
      Expression.ObjectItem(key: .constant(.string(name), range: range), value: value, bareName: nil)
    }
    let members = body.items.map { item -> Expression.ObjectItem in
      switch item {
      case .attribute(let attribute): return member(attribute.name, attribute.nameRange, attribute.expression)
      case .block(let block):
        var value = object(block.body)
        for (label, range) in zip(block.labels, block.labelRanges).reversed() {
          value = Expression(.object([member(label, range, value)]), block.body.range)
        }
        return member(block.type, block.typeRange, value)
      }
    }
    return Expression(.object(members), body.range)
  }
}
