public import Codec

/// The looser rules by which HCL 1 files are matched to a schema.
extension BodyDecoder {
  /// Reads a file in HCL 1 or JSON, which is recognised by its opening brace. Compared with HCL 2, names match in any case,
  /// repeated blocks are merged, labels may be written as inner blocks or keys, 0 and 1 are booleans, and `${…}` is plain text.
  /// - Returns: the file as a JSON object, and everything that is wrong with the file.
  public static func decodeVersion1(_ source: SourceFile, schema: BlockSchema) -> Parsed<JSONObject> {
    let parsed =
      source.looksLikeJSON ? HCLParser.parseJSON(source, hasTemplates: false) : HCLParser.parseVersion1(source)
    var decoder = BodyDecoder(context: EvaluationContext())
    decoder.version1Source = source
    let object = decoder.object(parsed.result, schema: schema)
    // What seems to be missing from a file that could not be parsed may well be there.
    let isParsed = !parsed.diagnostics.contains { $0.severity == .error }
    let found = decoder.diagnostics.filter { isParsed || $0.summary != "Missing argument" }
    return Parsed(result: object, diagnostics: parsed.diagnostics + found)
  }

  /// The body as it would be written in HCL 2, except for repeated blocks. Unchanged if the file is HCL 2.
  mutating func normalized(_ body: Body, _ schema: BlockSchema) -> Body {
    guard version1Source != nil else { return body }
    func known(_ name: String) -> String {
      [name, name.lowercased()].first { schema.attributes[$0] != nil || schema.blocks[$0] != nil } ?? name
    }
    var result = body
    result.items = []
    var lines: [String: Int] = [:]
    for item in body.items {
      switch item {
      case .block(var block):
        block.type = known(block.type)
        result.items += (schema.blocks[block.type].map { normalized(block, $0) } ?? [block]).map { .block($0) }
      case .attribute(var attribute):
        attribute.name = known(attribute.name)
        if let nested = schema.blocks[attribute.name], !Self.isFree(nested) || Self.isList(attribute),
          let blocks = bodies(from: attribute, nested)
        {
          result.items += blocks.flatMap { normalized($0, nested) }.map { .block($0) }
        } else if let line = lines.updateValue(attribute.nameRange.start.line, forKey: attribute.name) {
          report(
            "Argument set twice", "The argument \"\(attribute.name)\" has been set on line \(line) already.",
            attribute.nameRange)
        } else {
          result.items.append(.attribute(normalized(attribute, schema.attributes[attribute.name]?.kind ?? .free)))
        }
      }
    }
    return result
  }

  private static func isFree(_ nested: NestedSchema) -> Bool { if case .free = nested.kind { true } else { false } }

  private static func isList(_ attribute: HCL.Attribute) -> Bool {
    if case .tuple = attribute.expression.unwrapped.kind { true } else { false }
  }

  private func normalized(_ block: Block, _ nested: NestedSchema) -> [Block] {
    switch nested.kind {
    case .stringMap:
      var block = block
      block.body.items = block.body.items.map { item in
        guard case .attribute(let attribute) = item else { return item }
        return .attribute(normalized(attribute, .string))
      }
      return [block]
    case .many(let schema), .keyed(let schema):
      let missing: Int = schema().labels.count - block.labels.count
      guard missing > 0, !block.body.items.isEmpty else { return [block] }
      return labelledByItems(block, missing: missing) ?? [block]
    case .one, .stringsMap, .free, .driverConfig: return [block]
    }
  }

  /// `host_volume { data { … } }` and `host_volume { data = { … } }` are `host_volume "data" { … }`. nil when an item is
  /// neither a block nor an object.
  private func labelledByItems(_ block: Block, missing: Int) -> [Block]? {
    var result: [Block] = []
    for item in block.body.items {
      switch item {
      case .block(let inner):
        result.append(
          Block(
            type: block.type, labels: block.labels + [inner.type] + inner.labels, body: inner.body,
            typeRange: block.typeRange, labelRanges: block.labelRanges + [inner.typeRange] + inner.labelRanges,
            headerRange: inner.headerRange))
      case .attribute(let inner):
        let labels: [(String, SourceRange)] = zip(block.labels, block.labelRanges) + [(inner.name, inner.nameRange)]
        guard let more = blocks(block.type, block.typeRange, inner.expression, missing - 1, labels) else { return nil }
        result += more
      }
    }
    return result
  }

  /// Converts a number where a string or a boolean is expected. As a string it keeps its spelling: `1.10` is not `1.1`.
  private func normalized(_ attribute: HCL.Attribute, _ kind: AttributeSchema.Kind) -> HCL.Attribute {
    guard let source = version1Source, case .literal(let value) = attribute.expression.kind,
      let number = value.asNumber
    else { return attribute }
    var result = attribute
    let range = attribute.expression.range
    switch kind {
    case .string: result.expression = .constant(.string(source.text(range)), range: range)
    case .bool where number == .zero || number == .one:
      result.expression = .constant(.bool(number == .one), range: range)
    default: break
    }
    return result
  }

  /// Stores the content of a block. In HCL 1 it is merged into an earlier block of the same type.
  func store(_ members: JSONObject, as key: String, in result: inout JSONObject) {
    result[key] = version1Source == nil ? .object(members) : Self.merged(result[key], .object(members))
  }

  /// Objects are merged by member and lists are concatenated; otherwise the later value wins.
  private static func merged(_ earlier: JSONValue?, _ later: JSONValue) -> JSONValue {
    switch (earlier, later) {
    case (.object(var members)?, .object(let more)):
      for (key, value) in more.members { members[key] = merged(members[key], value) }
      return .object(members)
    case (.array(let elements)?, .array(let more)): return .array(elements + more)
    default: return later
    }
  }
}
