// Reading values out of text. Empty text reads as the type's zero, since a key may not have been filled yet.
extension FunctionSets {
  static func addParsing(_ table: inout FunctionTable) {
    table.add("parseBool", [.string], result: .bool) { call in
      let text = ByteString(bytes: call.text(0))
      switch text.description {
      case "": return .bool(false)
      case "1", "t", "T", "TRUE", "true", "True": return .bool(true)
      case "0", "f", "F", "FALSE", "false", "False": return .bool(false)
      default: throw invalid(text, expected: "true or false")
      }
    }
    table.add("parseFloat", [.string], result: .float) { call in
      let text = ByteString(bytes: call.text(0))
      if text.isEmpty { return .float(0) }
      guard let value = NumberSyntax.float(text.bytes, special: true) else {
        throw invalid(text, expected: "a number")
      }
      return .float(value)
    }
    table.add("parseInt", [.string], result: .sized(.int64)) { call in
      let text = ByteString(bytes: call.text(0))
      if text.isEmpty { return .int64(0) }
      guard let value = NumberSyntax.integer(text.bytes, base: 10) else {
        throw invalid(text, expected: "a whole number of at most 64 bits")
      }
      return .int64(value)
    }
    table.add("parseUint", [.string], result: .sized(.uint64)) { call in
      let text = ByteString(bytes: call.text(0))
      if text.isEmpty { return .uint64(0) }
      guard let value = NumberSyntax.unsigned(text.bytes, base: 10) else {
        throw invalid(text, expected: "an unsigned whole number of at most 64 bits")
      }
      return .uint64(value)
    }
    table.add("parseJSON", [.string]) { call in
      let text = call.text(0)
      try call.charge(document: text)
      return text.isEmpty ? .map([:]) : try TemplateValue(json: text, numbers: .floats)
    }
    table.add("parseYAML", [.string]) { call in
      let text = call.text(0)
      try call.charge(document: text)
      return text.isEmpty ? .map([:]) : try YAMLValue.decode(text)
    }
  }

  private static func invalid(_ text: ByteString, expected: ByteString) -> FunctionFailure {
    FunctionFailure("expected " + expected + ", but got " + Quoting.quoted(text))
  }
}
