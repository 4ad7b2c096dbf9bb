internal import Codec

/// Type constraints as `variable` blocks have them: `list(object({ name = string, port = optional(number) }))`.
public enum TypeConstraint {
  /// The type that an expression describes. Nil result when it describes none.
  public static func parse(_ expression: Expression) -> Parsed<ValueType?> {
    do throws(Diagnostic) {
      return Parsed(result: try type(expression), diagnostics: [])
    } catch {
      return Parsed(result: nil, diagnostics: [error])
    }
  }

  private static let primitives: [String: ValueType] = [
    "string": .string, "number": .number, "bool": .bool, "any": .dynamic,
  ]
  /// How each constructor is written.
  private static let constructors: [String: String] = [
    "list": "list(string)", "set": "set(string)", "map": "map(string)", "tuple": "tuple([string, number])",
    "object": "object({ name = string, port = optional(number) })",
  ]

  private static func type(_ expression: Expression) throws(Diagnostic) -> ValueType {
    if case .traversal = expression.kind, let primitive = primitives[expression.keyword ?? ""] { return primitive }
    guard let (name, argument) = application(expression) else { throw invalid(expression) }
    switch (name, argument.kind) {
    case ("list", _): return .list(try type(argument))
    case ("set", _): return .set(try type(argument))
    case ("map", _): return .map(try type(argument))
    case ("tuple", .tuple(let elements)):
      return .tuple(try elements.map { element throws(Diagnostic) in try type(element) })
    case ("object", .object(let items)):
      var attributes: [String: ValueType] = [:]
      var optional: Set<String> = []
      for item in items {
        guard let key = item.bareName else { throw invalid(expression) }
        let wrapped = application(item.value).flatMap { $0.name == "optional" ? $0.argument : nil }
        if wrapped != nil { optional.insert(key) }
        attributes[key] = try type(wrapped ?? item.value)
      }
      return .object(attributes, optional: optional)
    default: throw invalid(expression)
    }
  }

  /// The parts of `name(argument)`.
  private static func application(_ expression: Expression) -> (name: String, argument: Expression)? {
    guard case .call(let call) = expression.kind, call.arguments.count == 1, !call.expandsLast else { return nil }
    return (call.name, call.arguments[0])
  }

  /// Shows how to write the type that the expression seems to mean.
  private static func invalid(_ expression: Expression) -> Diagnostic {
    var word = expression.keyword ?? ""
    if case .call(let call) = expression.kind { word = call.name }
    let example = primitives[word] == nil ? constructors[word] : word
    let detail =
      example.map { "The type \"\(word)\" is written like this: \($0)." }
      ?? "A type is needed here: string, number, bool, any, list(…), set(…), map(…), object({…}), tuple([…])."
      + (word.isEmpty ? "" : Suggestion.sentence(for: word, among: Array(primitives.keys) + constructors.keys))
    return Diagnostic(.error, "Invalid type", detail, subject: expression.range)
  }
}
