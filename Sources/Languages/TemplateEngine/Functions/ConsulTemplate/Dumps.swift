// The `spew_*` functions, which show values with their types.
extension FunctionSets {
  static func addDumps(_ table: inout FunctionTable) {
    table.add("spew_sdump", [], variadic: .any, result: .string) { call in
      var dump = ValueDump(limits: call.rendering.limits)
      for value in call.arguments {
        try dump.writeBlock(value, depth: 0)
        try dump.writer.append("\n")
      }
      return .string(ByteString(bytes: dump.writer.bytes))
    }
    table.add("spew_sprintf", [.string], variadic: .any, result: .string) { call in
      var dump = ValueDump(limits: call.rendering.limits)
      try dump.write(format: call.text(0), call.arguments.dropFirst())
      return .string(ByteString(bytes: dump.writer.bytes))
    }
    // These add nothing to the file. Nomad prints their text on the agent's standard output.
    table.add("spew_dump", [], variadic: .any, result: .string) { _ in .string("") }
    table.add("spew_printf", [.string], variadic: .any, result: .string) { _ in .string("") }
  }
}

private struct ValueDump {
  let limits: TemplateLimits
  var writer: ValueWriter

  init(limits: TemplateLimits) {
    self.limits = limits
    writer = ValueWriter(limits)
  }

  /// `(type) (len=…) value`, with one line for each element.
  mutating func writeBlock(_ value: TemplateValue, depth: Int) throws {
    try writeType(of: value, depth: depth)
    try writer.append(" ")
    var members: [(key: TemplateValue?, value: TemplateValue)] = []
    switch value {
    case .string(let text):
      if !text.isEmpty { try writer.append("(len=\(text.bytes.count)) ") }
      return try writer.append(Quoting.quoted(text).bytes)
    case .object(let number as JSONNumber): return try writer.append("(len=\(number.text.count)) \(number.text)")
    case .list(let list):
      members = list.elements.map { (nil, $0) }
      if !members.isEmpty { try writer.append("(len=\(members.count) cap=\(members.count)) ") }
    case .map(let map):
      members = map.sorted.map { (.string($0.key), $0.value) }
      if !members.isEmpty { try writer.append("(len=\(members.count)) ") }
    default: return try writer.write(value, FormatStyle())
    }
    let indent = String(repeating: " ", count: depth)
    try writer.append("{")
    for (position, member) in members.enumerated() {
      try writer.append("\(position > 0 ? "," : "")\n\(indent) ")
      if let key = member.key {
        try writeBlock(key, depth: depth + 1)
        try writer.append(": ")
      }
      try writeBlock(member.value, depth: depth + 1)
    }
    try writer.append("\n\(indent)}")
  }

  /// As `printf` without operand indexes, except that `%#v` puts the type before each value.
  mutating func write(format: [UInt8], _ operands: ArraySlice<TemplateValue>) throws {
    var operands = operands
    for piece in FormatString(format) {
      switch piece {
      case .text(let text): try writer.append(text)
      case .directive(let style, _, _) where style.verb == "%": try writer.append("%")
      case .directive(let style, let steps, let hasVerb):
        guard hasVerb, steps.isEmpty, let operand = operands.popFirst() else {
          throw FunctionFailure("the format needs one value for each verb, and takes neither [n] nor *")
        }
        if style.showsSyntax { try writeInline(operand, depth: 0) } else { try writer.write(operand, style) }
      }
    }
  }

  private mutating func writeInline(_ value: TemplateValue, depth: Int) throws {
    try writeType(of: value, depth: depth)
    switch value {
    case .list(let list):
      try writer.append("[")
      for (position, element) in list.elements.enumerated() {
        if position > 0 { try writer.append(" ") }
        try writeInline(element, depth: depth + 1)
      }
      try writer.append("]")
    case .map(let map):
      try writer.append("map[")
      for (position, entry) in map.sorted.enumerated() {
        try writer.append((position > 0 ? [UInt8.space] : []) + entry.key.bytes + [UInt8(ascii: ":")])
        try writeInline(entry.value, depth: depth + 1)
      }
      try writer.append("]")
    default: try writer.write(value, FormatStyle())
    }
  }

  /// Writes `(type)`.
  private mutating func writeType(of value: TemplateValue, depth: Int) throws {
    guard depth <= limits.depth else { throw LimitExceeded.depth(limits.depth) }
    try writer.append(value.isNil ? "(interface {})" : "(\(value.type))")
  }
}
