// Lists.
extension FunctionSets {
  static func addSprigLists(_ table: inout FunctionTable) {
    table.add("list", [], variadic: .any, result: .list(.any)) { .list($0.arguments) }
    table.alias("tuple", of: "list")
    /// Functions of one list.
    func list(
      _ name: ByteString, _ must: ByteString, result: ValueType = .list(.any),
      _ body: @escaping @Sendable ([TemplateValue], TemplateValue, TemplateCall) throws -> TemplateValue
    ) {
      table.both(name, must: must, [.any], result: result) { call in
        try body(try elements(call, 0), call.value(0), call)
      }
    }
    list("first", "mustFirst", result: .any) { elements, _, _ in elements.first ?? .nil }
    list("last", "mustLast", result: .any) { elements, _, _ in elements.last ?? .nil }
    list("rest", "mustRest") { elements, _, _ in .list(Array(elements.dropFirst())) }
    list("initial", "mustInitial") { elements, _, _ in .list(Array(elements.dropLast())) }
    list("reverse", "mustReverse") { elements, _, _ in .list(elements.reversed()) }
    list("compact", "mustCompact") { elements, _, _ in
      .list(elements.filter { !Conversions.isEmpty($0) })
    }
    list("uniq", "mustUniq") { elements, _, call in
      var kept: [TemplateValue] = []
      for element in elements {
        if try !kept.contains(where: { try Conversions.deepEqual(element, $0, call.rendering) }) {
          kept.append(element)
        }
      }
      return .list(kept)
    }
    for (name, must): (ByteString, ByteString) in [("append", "mustAppend"), ("push", "mustPush")] {
      table.both(name, must: must, [.any, .any], result: .list(.any)) { call in
        .list(try elements(call, 0) + [call.value(1)])
      }
    }
    table.both("prepend", must: "mustPrepend", [.any, .any], result: .list(.any)) { call in
      .list([call.value(1)] + (try elements(call, 0)))
    }
    table.both("without", must: "mustWithout", [.any], variadic: .any, result: .list(.any)) { call in
      let omitted = Array(call.arguments.dropFirst())
      return .list(
        try elements(call, 0).filter { element in
          try !omitted.contains { try Conversions.deepEqual($0, element, call.rendering) }
        })
    }
    table.both("has", must: "mustHas", [.any, .any], result: .bool) { call in
      if call.value(1).isNil { return .bool(false) }
      let needle = call.value(0)
      return .bool(
        try elements(call, 1).contains { try Conversions.deepEqual(needle, $0, call.rendering) })
    }
    table.both("slice", must: "mustSlice", [.any], variadic: .any) { call in
      let found = call.value(0)
      let elements = try elements(call, 0)
      if elements.isEmpty { return .nil }
      let start = call.arguments.count > 1 ? Int(Conversions.int64(call.value(1))) : 0
      let end = call.arguments.count > 2 ? Int(Conversions.int64(call.value(2))) : elements.count
      guard start >= 0, start <= end, end <= elements.count else {
        throw FunctionFailure("cannot take the elements from \(start) to \(end) of a list of \(elements.count)")
      }
      let part = Array(elements[start..<end])
      if case .list(let list) = found { return .list(TemplateList(part, of: list.elementType)) }
      return .list(part)
    }
    table.add("concat", [], variadic: .any) { call in
      var all: [TemplateValue] = []
      for index in call.arguments.indices {
        all += try elements(call, index)
        try call.rendering.charge(bytes: all.count)
      }
      return .list(all)
    }
    table.both("chunk", must: "mustChunk", [.int, .any], result: .list(.list(.any))) { call in
      let size = call.int(0)
      let elements = try elements(call, 1)
      guard size > 0 else { throw FunctionFailure("chunk: the size must be positive, not \(size)") }
      let chunks = stride(from: 0, to: elements.count, by: size).map { start in
        TemplateValue.list(Array(elements[start..<(start + min(size, elements.count - start))]))
      }
      return .list(TemplateList(chunks, of: .list(.any)))
    }
  }

  /// The elements of an argument that must be a list.
  private static func elements(_ call: TemplateCall, _ index: Int) throws -> [TemplateValue] {
    guard let elements = Conversions.elements(call.value(index)) else {
      throw FunctionFailure("expected a list, but got \(call.value(index).typePhrase)")
    }
    try call.rendering.charge(elements.count / 16)
    try call.rendering.reserve(elements.count, of: MemoryLayout<TemplateValue>.stride)
    return elements
  }
}
