/// Writes values as YAML in the block style of Go's yaml.v2: maps in natural order of their keys, lists not indented
/// under their key.
enum YAMLWriter {
  static func write(_ value: TemplateValue, _ limits: TemplateLimits) throws -> [UInt8] {
    var out: [UInt8] = []
    try node(value, indent: 0, position: .top, &out, limits, 0)
    return out
  }

  private enum Position { case top, mapValue, listItem }

  private static func node(
    _ given: TemplateValue, indent: Int, position: Position, _ out: inout [UInt8], _ limits: TemplateLimits,
    _ depth: Int
  ) throws {
    guard depth <= limits.depth else { throw LimitExceeded.depth(limits.depth) }
    if out.count > limits.outputBytes { throw LimitExceeded.output(limits.outputBytes) }
    let value = given.serialized(as: .yaml)
    let entries: [(key: ByteString, value: TemplateValue)]?
    switch value {
    case .map(let map): entries = map.entries.sorted { precedes($0.key.bytes, $1.key.bytes) }
    case .object(let object) where object.printed == nil || !object.fields.isEmpty:
      entries = object.fields.map { (ByteString($0.name.description.lowercased()), $0.value) }
    default: entries = nil
    }
    if let entries {
      if entries.isEmpty { return line(" {}", position, &out) }
      if position == .mapValue { out.append(0x0A) }
      for (number, entry) in entries.enumerated() {
        // The first entry of a map in a list stands on the dash's line.
        if !(position == .listItem && number == 0) { out += repeatElement(0x20, count: indent) }
        if position == .listItem, number == 0 { out.append(0x20) }
        out += scalar(entry.key.bytes, indent: indent)
        out.append(UInt8(ascii: ":"))
        try node(entry.value, indent: indent + 2, position: .mapValue, &out, limits, depth + 1)
      }
      return
    }
    if let elements = Conversions.elements(value), case .list = value {
      if elements.isEmpty { return line(" []", position, &out) }
      if position == .mapValue { out.append(0x0A) }
      // A list under a key stands at the key's own indentation.
      let own = position == .mapValue ? indent - 2 : indent
      for (number, element) in elements.enumerated() {
        if position == .listItem, number == 0 {
          out.append(0x20)
        } else {
          out += repeatElement(0x20, count: own)
        }
        out.append(UInt8(ascii: "-"))
        try node(element, indent: own + 2, position: .listItem, &out, limits, depth + 1)
      }
      return
    }
    if position != .top { out.append(0x20) }
    let column = Runes.all(Array(out[(out.lastIndex(of: 0x0A).map { $0 + 1 } ?? 0)...])).count
    let text: [UInt8]
    switch value {
    case .string(let string):
      text = folded(scalar(string.bytes, indent: indent, isValue: true), from: column, indent: indent)
    case .bytes(let bytes): text = folded(scalar(bytes, indent: indent, isValue: true), from: column, indent: indent)
    case .nil: text = Array("null".utf8)
    case .float(let float):
      if float.isNaN {
        text = Array(".nan".utf8)
      } else if float.isInfinite {
        text = Array((float < 0 ? "-.inf" : ".inf").utf8)
      } else {
        text = FloatDigits.format(float, verb: UInt8(ascii: "g"), precision: -1)
      }
    default: text = try Formatter.format(Array("%v".utf8), [value], limits)
    }
    out += text
    out.append(0x0A)
  }

  private static func line(_ text: String, _ position: Position, _ out: inout [UInt8]) {
    out += position == .top ? Array(text.utf8.dropFirst()) : Array(text.utf8)
    out.append(0x0A)
  }

  /// Natural order: runs of digits compare as numbers. Other signs come before numbers, and numbers before letters.
  private static func precedes(_ left: [UInt8], _ right: [UInt8]) -> Bool {
    /// For each sign, number or letter: its class and its value, and for a number how many digits it has.
    func sortKey(_ text: [UInt8]) -> [UInt64] {
      var key: [UInt64] = []
      var rest = text[...]
      while !rest.isEmpty {
        let digits = rest.prefix(while: \.isDecimalDigit)
        let (rune, width) = Runes.decode(rest, 0)
        if digits.isEmpty {
          key += [Runes.isLetter(rune) ? 2 : 0, UInt64(rune)]
        } else {
          key += [1, NumberSyntax.unsigned(Array(digits), base: 10) ?? .max, UInt64(digits.count)]
        }
        rest.removeFirst(max(digits.count, width))
      }
      return key
    }
    let (first, second) = (sortKey(left), sortKey(right))
    return first == second ? left.lexicographicallyPrecedes(right) : first.lexicographicallyPrecedes(second)
  }

  /// A scalar, quoted where reading it plainly would give something else.
  private static func scalar(
    _ bytes: [UInt8], indent: Int, isValue: Bool = false
  ) -> [UInt8] {
    if bytes.isEmpty || YAMLScalar.resolvesToOther(bytes) { return Quoting.quoted(bytes).bytes }
    let runes = Runes.all(bytes)
    let isPrintable = runes.allSatisfy { Runes.isPrintable($0) || $0 == 0x0A }
    guard isPrintable else { return Quoting.quoted(bytes).bytes }
    if bytes.contains(0x0A) {
      let hasTrailingSpace = bytes.split(separator: 0x0A).contains { $0.last == 0x20 }
      guard isValue, !hasTrailingSpace else { return Quoting.quoted(bytes).bytes }
      return literal(bytes, indent: indent)
    }
    return YAMLScalar.canBePlain(bytes) ? bytes : single(bytes)
  }

  /// Continues a plain or quoted scalar on a new line at the first space past column 80 where YAML's folding restores it.
  private static func folded(_ scalar: [UInt8], from start: Int, indent: Int) -> [UInt8] {
    guard scalar.first != UInt8(ascii: "|") else { return scalar }
    let isDoubleQuoted = scalar.first == UInt8(ascii: "\"")
    let margin = isDoubleQuoted || scalar.first == UInt8(ascii: "'") ? 2 : 1
    var (out, column): ([UInt8], Int) = ([], start)
    for (index, byte) in scalar.enumerated() {
      let mayBreak =
        byte == .space && column > 80 && index >= margin && index < scalar.count - margin && scalar[index - 1] != .space
      if mayBreak, isDoubleQuoted || scalar[index + 1] != .space {
        let lineStart =
          Array(repeating: UInt8.space, count: max(indent, 2)) + (scalar[index + 1] == .space ? [0x5C] : [])
        out += [0x0A] + lineStart
        column = lineStart.count
      } else {
        out.append(byte)
        if !UTF8.isContinuation(byte) { column += 1 }
      }
    }
    return out
  }

  private static func single(_ bytes: [UInt8]) -> [UInt8] {
    [0x27] + bytes.flatMap { $0 == 0x27 ? [0x27, 0x27] : [$0] } + [0x27]
  }

  /// `|` with the text's lines indented below.
  private static func literal(_ bytes: [UInt8], indent: Int) -> [UInt8] {
    var body = bytes
    var out: [UInt8] = [UInt8(ascii: "|")]
    // A reader cannot tell the indentation from a first line that is empty or indented.
    if bytes.first == 0x20 || bytes.first == 0x0A { out.append(UInt8(ascii: "2")) }
    if body.last != 0x0A {
      out.append(UInt8(ascii: "-"))
    } else {
      body.removeLast()
      if body.isEmpty || body.last == 0x0A { out.append(UInt8(ascii: "+")) }
    }
    for line in body.split(separator: 0x0A, omittingEmptySubsequences: false) {
      out.append(0x0A)
      if !line.isEmpty {
        out += repeatElement(0x20, count: max(indent, 2))
        out += line
      }
    }
    return out
  }
}
