/// The functions that every template has.
enum Builtins {
  /// `and` and `or`, each with the truth value that ends it. The interpreter runs them, as it evaluates the arguments.
  static let shortCircuits: [ByteString: Bool] = ["and": false, "or": true]

  static let functions: [ByteString: TemplateFunction] = {
    var table = FunctionTable()
    table.add("not", [.any], result: .bool) { .bool(!$0.value(0).isTrue) }
    table.add("call", [.any], variadic: .any) { try call($0) }
    addPrinting(&table)
    Comparison.add(to: &table)
    Indexing.add(to: &table)
    return table.functions
  }()

  static func defines(_ name: ByteString) -> Bool { functions[name] != nil || shortCircuits[name] != nil }

  private static func call(_ call: TemplateCall) throws -> TemplateValue {
    guard case .function(let function) = call.value(0) else {
      throw FunctionFailure("expected a function, but got \(call.value(0).typePhrase)")
    }
    let given = call.arguments.dropFirst()
    let arguments = try zip(given, function.parameterTypes(forCount: given.count)).map { value, type in
      if let admitted = type.admit(value) { return admitted }
      guard let number = value.wholeNumber, let converted = TemplateValue.integer(number, as: type) else {
        throw type.mismatch(value)
      }
      return converted
    }
    return try function.run(as: call.name, arguments, in: call.rendering)
  }

  private static func addPrinting(_ table: inout FunctionTable) {
    table.add("printf", [.string], variadic: .any, result: .string) { call in
      try Format.text(ByteString(bytes: call.text(0)), Array(call.arguments.dropFirst()), limits: call.rendering.limits)
        .asValue
    }
    table.add("print", variadic: .any, result: .string) { call in
      ByteString(bytes: try concatenated(call.arguments, call.rendering.limits) { try $0.write($1) }).asValue
    }
    table.add("println", variadic: .any, result: .string) { call in
      var writer = ValueWriter(call.rendering.limits)
      for (index, value) in call.arguments.enumerated() {
        if index > 0 { try writer.append(" ") }
        try writer.write(value)
      }
      return ByteString(bytes: writer.bytes + [.newline]).asValue
    }
    let escapes: [ByteString: @Sendable ([UInt8]) -> [UInt8]] = [
      "html": { Escaping.html($0) }, "js": { Escaping.javaScript($0) }, "urlquery": { Escaping.query($0) },
    ]
    for (name, escape) in escapes {
      table.add(name, variadic: .any, result: .string) { call in
        let values: [TemplateValue] = call.arguments.map { $0.isNil ? .text("<no value>") : $0 }
        let text = try concatenated(values, call.rendering.limits) { try $0.writeAsOutput($1) }
        return ByteString(bytes: escape(text)).asValue
      }
    }
  }

  /// The values in a row, with a space between two of which neither is a string.
  private static func concatenated(
    _ values: [TemplateValue], _ limits: TemplateLimits, write: (inout ValueWriter, TemplateValue) throws -> Void
  ) throws -> [UInt8] {
    var writer = ValueWriter(limits)
    for (index, value) in values.enumerated() {
      if index > 0, value.numberAsText.type != .string, values[index - 1].numberAsText.type != .string {
        try writer.append(" ")
      }
      try write(&writer, value)
    }
    return writer.bytes
  }
}

extension ByteString {
  fileprivate var asValue: TemplateValue { .string(self) }
}
