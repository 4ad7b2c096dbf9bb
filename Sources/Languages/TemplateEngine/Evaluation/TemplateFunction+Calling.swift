extension TemplateFunction {
  /// The type of each of `count` arguments. Throws when the function does not take that many.
  func parameterTypes(forCount count: Int) throws(FunctionFailure) -> [ValueType] {
    if count == parameters.count { return parameters }
    if let variadic, count > parameters.count {
      return parameters + repeatElement(variadic, count: count - parameters.count)
    }
    let wanted = "\(variadic == nil ? "" : "at least ")\(parameters.count) argument\(parameters.count == 1 ? "" : "s")"
    throw FunctionFailure("expected \(wanted), but got \(count)")
  }

  /// Calls the function with arguments that fit its parameters, and charges the rendering for the result.
  func run(as name: ByteString, _ arguments: [TemplateValue], in rendering: Rendering) throws -> TemplateValue {
    try rendering.charge(arguments.count / 4)
    var call = TemplateCall(name: name, arguments: arguments, rendering: rendering)
    let result = try body(&call)
    switch result {
    case .string(let text): try rendering.charge(bytes: text.count)
    case .bytes(let bytes): try rendering.charge(bytes: bytes.count)
    case .list(let list): try rendering.charge(list.count / 16)
    default: break
    }
    return result
  }
}

extension ValueType {
  /// The error for passing `value` to a parameter of this type.
  func mismatch(_ value: TemplateValue) -> FunctionFailure {
    FunctionFailure("expected an argument of type \(self), but got \(value.typePhrase)")
  }
}
