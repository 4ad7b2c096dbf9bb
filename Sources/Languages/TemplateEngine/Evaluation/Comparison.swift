/// `eq`, `ne`, `lt`, `le`, `gt` and `ge`. Integers of all types compare by value; other types do not mix.
enum Comparison {
  /// How two values relate. NaN counts as greater than everything.
  private enum Order { case less, equal, greater }

  static func add(to table: inout FunctionTable) {
    table.add("eq", [.any, .any], variadic: .any, result: .bool) { call in
      .bool(try call.arguments.dropFirst().contains { try areEqual(call.value(0), $0) })
    }
    table.add("ne", [.any, .any], result: .bool) { .bool(try !areEqual($0.value(0), $0.value(1))) }
    let relations: [ByteString: Set<Order>] = [
      "lt": [.less], "le": [.less, .equal], "gt": [.greater], "ge": [.greater, .equal],
    ]
    for (name, accepted) in relations {
      table.add(name, [.any, .any], result: .bool) { .bool(accepted.contains(try order($0.value(0), $0.value(1)))) }
    }
  }

  private static func order(_ left: TemplateValue, _ right: TemplateValue) throws -> Order {
    func compare<Value: Comparable>(_ first: Value, _ second: Value) -> Order {
      first == second ? .equal : first < second ? .less : .greater
    }
    if case .string(let first) = left.numberAsText, case .string(let second) = right.numberAsText {
      return compare(first, second)
    }
    if let first = left.wholeNumber, let second = right.wholeNumber { return compare(first, second) }
    switch (left.numberAsValue, right.numberAsValue) {
    case (.float(let first), .float(let second)): return compare(first, second)
    default: throw FunctionFailure("cannot compare \(left.typePhrase) with \(right.typePhrase)")
    }
  }

  private static func areEqual(_ left: TemplateValue, _ right: TemplateValue) throws -> Bool {
    switch (left, right) {
    case (.nil, _), (_, .nil): return left.isNil && right.isNil
    case (.bool(let first), .bool(let second)): return first == second
    case (.complex(let a, let b), .complex(let c, let d)): return (a, b) == (c, d)
    case (.object(let first), .object(let second)) where !(first is JSONNumber):
      // Pointers are equal when they point to the same object, structures when their contents are equal.
      if first === second { return true }
      guard first.typeName == second.typeName, !first.typeName.hasPrefix("*") else { return false }
      return try Format.text("%v %#[1]v", [left]) == Format.text("%v %#[1]v", [right])
    default: return try order(left, right) == .equal
    }
  }
}
