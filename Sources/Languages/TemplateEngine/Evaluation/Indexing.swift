/// `len`, `index` and `slice`. Strings are measured and cut in bytes.
enum Indexing {
  static func add(to table: inout FunctionTable) {
    table.add("len", [.any], result: .int) { call in
      if case .map(let map) = call.value(0) { return .int(map.count) }
      return .int(try length(of: call.value(0), expected: "a string, a list or a map"))
    }
    table.add("index", [.any], variadic: .any) { call in
      guard !call.value(0).isNil else { throw FunctionFailure("cannot index nil") }
      return try call.arguments.dropFirst().reduce(call.value(0)) { try element(of: $0, at: $1) }
    }
    table.add("slice", [.any], variadic: .any) { try slice($0.value(0), Array($0.arguments.dropFirst())) }
  }

  private static func length(of value: TemplateValue, expected: String) throws -> Int {
    switch value.numberAsText {
    case .string(let text): return text.count
    case .bytes(let bytes): return bytes.count
    case .list(let list): return list.count
    default: throw FunctionFailure("expected \(expected), but got \(value.typePhrase)")
    }
  }

  /// `index` as a number from 0 to `last`.
  private static func position(_ index: TemplateValue, upTo last: Int, length: Int) throws -> Int {
    guard let number = index.wholeNumber else {
      throw FunctionFailure("an index must be an integer, but got \(index.typePhrase)")
    }
    guard number >= 0, number <= Int128(last) else {
      throw FunctionFailure("the index \(number) is out of range for a length of \(length)")
    }
    return Int(number)
  }

  private static func element(of container: TemplateValue, at index: TemplateValue) throws -> TemplateValue {
    func offset(_ length: Int) throws -> Int { try position(index, upTo: length - 1, length: length) }
    switch container.numberAsText {
    case .map(let map):
      guard case .string(let key) = index else {
        throw FunctionFailure("a map's key must be a string, but got \(index.typePhrase)")
      }
      return map[key] ?? map.zeroElement
    case .list(let list): return list.elements[try offset(list.count)]
    case .string(let text): return .byte(text.bytes[try offset(text.count)])
    case .bytes(let bytes): return .byte(bytes[try offset(bytes.count)])
    case .object(let record as TemplateRecord):
      // Go cannot index a structure, but released jobs may write `index . "Port"` for a service.
      guard case .string(let name) = index, case .field(let value)? = record.member(name) else { fallthrough }
      return value
    default: throw FunctionFailure("cannot index \(container.typePhrase)")
    }
  }

  /// A list's third index, the capacity, is checked but has no effect.
  private static func slice(_ value: TemplateValue, _ indexes: [TemplateValue]) throws -> TemplateValue {
    let length = try length(of: value, expected: "a string or a list")
    let most = value.numberAsText.type == .string ? 2 : 3
    guard indexes.count <= most else {
      throw FunctionFailure("expected at most \(most) indexes, but got \(indexes.count)")
    }
    let bounds = try indexes.map { try position($0, upTo: length, length: length) }
    guard bounds == bounds.sorted() else { throw FunctionFailure("the indexes \(bounds) are not in ascending order") }
    let range = (bounds.first ?? 0)..<(bounds.dropFirst().first ?? length)
    switch value {
    case .string(let text): return .string(ByteString(bytes: text.bytes[range]))
    case .object(let number as JSONNumber): return .object(JSONNumber(ByteString(bytes: number.text.bytes[range])))
    case .bytes(let bytes): return .bytes(Array(bytes[range]))
    case .list(let list): return .list(TemplateList(Array(list.elements[range]), of: list.elementType))
    default: return value
    }
  }
}
