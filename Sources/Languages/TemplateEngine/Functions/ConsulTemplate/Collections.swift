// Loops and maps.
extension FunctionSets {
  static func addCollections(_ table: inout FunctionTable) {
    table.add("loop", [.any], variadic: .any) { call in
      guard call.arguments.count <= 2 else {
        throw FunctionFailure("expected an end, or a start and an end, but got \(call.arguments.count) arguments")
      }
      func bound(_ value: TemplateValue) throws -> Int64 {
        switch value.numberAsText {
        case .int(let int): return Int64(int)
        case .sized(let sized): return sized.signed
        case .string(let text):
          if text.isEmpty { return 0 }
          if let number = NumberSyntax.integer(text.bytes, base: 10) { return number }
          fallthrough
        default: throw FunctionFailure("expected a whole number, but got \(value.typePhrase)")
        }
      }
      let first = try bound(call.value(0))
      let (start, stop) = call.arguments.count == 2 ? (first, try bound(call.value(1))) : (0, first)
      guard start < stop else { return .list(TemplateList([], of: .sized(.int64))) }
      let (count, overflow) = stop.subtractingReportingOverflow(start)
      try call.charge(elements: overflow ? Int.max / 2 : Int(count))
      return .list(TemplateList((start..<stop).map { .int64($0) }, of: .sized(.int64)))
    }
    for (name, overwriting): (ByteString, Bool) in [("mergeMap", false), ("mergeMapWithOverride", true)] {
      table.add(name, [.map(.any), .map(.any)]) { call in
        let target = call.map(0)
        try Conversions.merge(target, call.map(1), overwriting: overwriting, call.rendering)
        return .map(target)
      }
    }
  }

  static func addMembership(_ table: inout FunctionTable) {
    table.add("in", [.any, .any], result: .bool) { .bool(try isIn($0.value(0), $0.value(1))) }
    table.add("contains", [.any, .any], result: .bool) { .bool(try isIn($0.value(1), $0.value(0))) }
    func quantified(_ name: ByteString, _ test: @escaping @Sendable ([Bool]) -> Bool) {
      table.add(name, [.any, .any], result: .bool) { call in
        guard let wanted = Conversions.elements(call.value(0)) else {
          throw FunctionFailure("\(call.name): the first argument must be a list, not \(call.value(0).type)")
        }
        try call.rendering.charge(wanted.count)
        return .bool(test(try wanted.map { try isIn(call.value(1), $0) }))
      }
    }
    quantified("containsAll") { $0.allSatisfy { $0 } }
    quantified("containsAny") { $0.contains(true) }
    quantified("containsNone") { !$0.contains(true) }
    quantified("containsNotAll") { $0.contains(false) }
  }

  /// Whether a list has an element, or a string a part. Only strings, signed integers and floats are found, each among its own kind.
  private static func isIn(_ list: TemplateValue, _ value: TemplateValue) throws -> Bool {
    if case .string(let text) = list, case .string(let part) = value {
      return ByteText.contains(text.bytes, part.bytes)
    }
    for element in Conversions.elements(list) ?? [] {
      switch (element, value) {
      case (.string(let first), .string(let second)): if first == second { return true }
      case (.object(let first as JSONNumber), .object(let second as JSONNumber)):
        if first.text == second.text { return true }
      case (.float(let first), .float(let second)): if first == second { return true }
      case (.sized(let sized), _) where !sized.kind.isSigned, (_, .sized(let sized)) where !sized.kind.isSigned: break
      case (.int, .int), (.int, .sized), (.sized, .int), (.sized, .sized):
        if Conversions.int64(element) == Conversions.int64(value) { return true }
      default: break
      }
    }
    return false
  }
}
