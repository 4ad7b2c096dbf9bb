/// Collects the text of values, within the limits on size and nesting.
struct ValueWriter {
  private let limits: TemplateLimits
  private(set) var bytes: [UInt8] = []

  init(_ limits: TemplateLimits) { self.limits = limits }

  mutating func append(_ text: some Collection<UInt8>) throws {
    guard text.count <= limits.outputBytes - bytes.count else { throw LimitExceeded.output(limits.outputBytes) }
    bytes += text
  }

  mutating func append(_ text: String) throws { try append(text.utf8) }

  /// Writes one operand of `print` or `printf`.
  mutating func write(_ value: TemplateValue, _ style: FormatStyle = FormatStyle()) throws {
    if value.isNil {
      let text = Array("<nil>".utf8)
      return try style.verb == "v" || style.verb == "T" ? append(style.padded(text)) : append("%!\(style.verb)(<nil>)")
    }
    if style.verb == "T" { return try append(style.padded(style.truncated(Array(value.type.description.utf8)))) }
    // These verbs are for errors and addresses, which templates do not have. They never descend into a collection.
    if style.verb == "w" || style.verb == "p" { return try writeMismatch(value, style) }
    try write(value, style, depth: 0)
  }

  /// Writes `type=value`, as the notes on a wrong format show an operand.
  mutating func writeWithType(_ value: TemplateValue, _ style: FormatStyle = FormatStyle()) throws {
    if !value.isNil { try append("\(value.type)=") }
    try write(value, style)
  }

  /// Writes a value as an action prints it: `<no value>` for nil, and a pointer as what it points to.
  mutating func writeAsOutput(_ value: TemplateValue) throws {
    switch value {
    case .nil: try append("<no value>")
    case .object(let object) where object.printed == nil: try write(fieldsOf: object, FormatStyle(), depth: 0)
    default: try write(value)
    }
  }

  private mutating func write(_ value: TemplateValue, _ style: FormatStyle, depth: Int) throws {
    guard depth <= limits.depth else { throw LimitExceeded.depth(limits.depth) }
    switch value {
    case .nil: try append(style.showsSyntax ? "interface {}(nil)" : "<nil>")
    case .list(let list): try write(list.elements, typeName: value.type.description, style, depth: depth)
    case .map(let map): try write(map, style, depth: depth)
    case .bytes(let raw):
      if style.verb != "v", let text = style.text(ofString: raw) { return try append(text) }
      try write(raw.map(TemplateValue.byte), typeName: "[]byte", style, depth: depth)
    case .object(let number as JSONNumber):
      guard let text = style.text(ofString: number.text.bytes) ?? style.text(ofScalar: number.value) else {
        return try writeMismatch(value, style)
      }
      try append(text)
    case .object(let object):
      if !style.showsSyntax, let own = object.printed, let text = style.text(ofString: own.bytes) {
        return try append(text)
      }
      let isPointer = object.typeName.hasPrefix("*")
      if isPointer { try append("&") }
      if style.showsSyntax { try append(object.typeName.utf8.dropFirst(isPointer ? 1 : 0)) }
      try write(fieldsOf: object, style, depth: depth)
    case .function(let function): try append(style.padded(Array(function.typeName.utf8)))
    default: try write(scalar: value, style)
    }
  }

  private mutating func write(scalar value: TemplateValue, _ style: FormatStyle) throws {
    if let text = style.text(ofScalar: value) { return try append(text) }
    try writeMismatch(value, style)
  }

  /// Writes `%!verb(type=value)`.
  private mutating func writeMismatch(_ value: TemplateValue, _ style: FormatStyle) throws {
    var plain = style
    plain.verb = "v"
    try append("%!\(style.verb)(")
    try writeWithType(value, plain)
    try append(")")
  }

  private mutating func write(_ elements: [TemplateValue], typeName: String, _ style: FormatStyle, depth: Int) throws {
    try append(style.showsSyntax ? typeName + "{" : "[")
    for (index, element) in elements.enumerated() {
      try separate(index, style)
      try write(element, style, depth: depth + 1)
    }
    try append(style.showsSyntax ? "}" : "]")
  }

  private mutating func write(_ map: TemplateMap, _ style: FormatStyle, depth: Int) throws {
    try append(style.showsSyntax ? "\(ValueType.map(map.elementType)){" : "map[")
    for (index, entry) in map.sorted.enumerated() {
      try separate(index, style)
      try write(scalar: .string(entry.key), style)
      try append(":")
      try write(entry.value, style, depth: depth + 1)
    }
    try append(style.showsSyntax ? "}" : "]")
  }

  private mutating func write(fieldsOf object: any TemplateObject, _ style: FormatStyle, depth: Int) throws {
    try append("{")
    for (index, field) in object.fields.enumerated() {
      try separate(index, style)
      if style.showsFieldNames || style.showsSyntax { try append((field.name + ":").bytes) }
      try write(field.value, style, depth: depth + 1)
    }
    try append("}")
  }

  private mutating func separate(_ index: Int, _ style: FormatStyle) throws {
    if index > 0 { try append(style.showsSyntax ? ", " : " ") }
  }
}
