/// Writes a map or an object as TOML: a table's plain keys first, then its sub-tables.
enum TOMLWriter {
  private typealias Members = [(key: ByteString, value: TemplateValue)]

  static func write(_ value: TemplateValue, _ limits: TemplateLimits) throws -> [UInt8] {
    guard let root = try members(of: value) else {
      throw FunctionFailure("a TOML document is made from a map, not from \(value.typePhrase)")
    }
    var out: [UInt8] = []
    try table(root, path: [], &out, limits)
    return out
  }

  /// The entries of a map in the order of their keys, or the fields of an object; nil for a value that is no table.
  private static func members(of value: TemplateValue) throws -> Members? {
    switch value.serialized(as: .toml) {
    case .map(let map): map.sorted
    case .object(let object) where !object.fields.isEmpty: object.fields.map { ($0.name, $0.value) }
    default: nil
    }
  }

  private static func table(
    _ entries: Members, path: [[UInt8]], _ out: inout [UInt8], _ limits: TemplateLimits
  ) throws {
    guard path.count <= limits.depth else { throw LimitExceeded.depth(limits.depth) }
    if out.count > limits.outputBytes { throw LimitExceeded.output(limits.outputBytes) }
    let indent = Array(repeating: UInt8.space, count: path.count * 2)
    var tables: [(key: ByteString, members: Members, isInList: Bool)] = []
    for entry in entries {
      let value = entry.value.serialized(as: .toml)
      if let inner = try members(of: value) {
        tables.append((entry.key, inner, false))
      } else if let list = try listOfTables(value) {
        tables += list.map { (entry.key, $0, true) }
      } else if !value.isNil {
        out += indent + key(entry.key.bytes) + Array(" = ".utf8)
        try inline(value, &out, limits, 0)
        out.append(0x0A)
      }
    }
    for entry in tables {
      let inner = path + [key(entry.key.bytes)]
      let (open, close) = entry.isInList ? ("[[", "]]\n") : ("[", "]\n")
      if !out.isEmpty, path.isEmpty || entry.isInList { out.append(0x0A) }
      out += indent + Array(open.utf8) + ByteText.join(inner, [UInt8(ascii: ".")]) + Array(close.utf8)
      try table(entry.members, path: inner, &out, limits)
    }
  }

  private static func listOfTables(_ value: TemplateValue) throws -> [Members]? {
    guard case .list(let list) = value, !list.elements.isEmpty else { return nil }
    let tables = try list.elements.compactMap { try members(of: $0) }
    return tables.count == list.elements.count ? tables : nil
  }

  private static func key(_ bytes: [UInt8]) -> [UInt8] {
    let isBare =
      !bytes.isEmpty
      && bytes.allSatisfy {
        (0x30...0x39).contains($0) || (0x41...0x5A).contains($0 & ~0x20) || $0 == 0x5F || $0 == 0x2D
      }
    return isBare ? bytes : quoted(bytes)
  }

  private static func quoted(_ bytes: [UInt8]) -> [UInt8] {
    var out: [UInt8] = [0x22]
    for byte in bytes {
      switch byte {
      case 0x08: out += "\\b".utf8
      case 0x09: out += "\\t".utf8
      case 0x0A: out += "\\n".utf8
      case 0x0C: out += "\\f".utf8
      case 0x0D: out += "\\r".utf8
      case 0x22, 0x5C: out += [0x5C, byte]
      case ..<0x20, 0x7F:
        out += "\\u".utf8
        Quoting.appendHex(UInt32(byte), digits: 4, to: &out)
      default: out.append(byte)
      }
    }
    return out + [0x22]
  }

  private static func inline(
    _ value: TemplateValue, _ out: inout [UInt8], _ limits: TemplateLimits, _ depth: Int
  ) throws {
    guard depth <= limits.depth else { throw LimitExceeded.depth(limits.depth) }
    if out.count > limits.outputBytes { throw LimitExceeded.output(limits.outputBytes) }
    let value = value.serialized(as: .toml)
    switch value {
    case .string(let text): out += quoted(text.bytes)
    case .bytes(let bytes): out += quoted(bytes)
    case .float(let float):
      if float.isNaN {
        out += "nan".utf8
      } else if float.isInfinite {
        out += (float < 0 ? "-inf" : "inf").utf8
      } else {
        let text = FloatDigits.format(float, verb: UInt8(ascii: "f"), precision: -1)
        out += text.contains(UInt8(ascii: ".")) ? text : text + ".0".utf8
      }
    case .map(let map):
      out += "{".utf8
      for (index, entry) in map.sorted.enumerated() {
        if index > 0 { out += ", ".utf8 }
        out += key(entry.key.bytes) + Array(" = ".utf8)
        try inline(entry.value, &out, limits, depth + 1)
      }
      out += "}".utf8
    case .list:
      out += "[".utf8
      for (index, element) in (Conversions.elements(value) ?? []).enumerated() {
        if element.isNil { throw FunctionFailure("TOML has no form for nil in a list") }
        if index > 0 { out += ", ".utf8 }
        try inline(element, &out, limits, depth + 1)
      }
      out += "]".utf8
    default: out += try Formatter.format(Array("%v".utf8), [value], limits)
    }
  }
}
