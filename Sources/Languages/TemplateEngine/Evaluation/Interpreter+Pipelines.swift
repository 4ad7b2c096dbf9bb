// Pipelines, field selection and calls.
extension Interpreter {
  /// An argument that has not been evaluated or converted yet.
  private enum Argument {
    case written(Term)
    /// The result of the stage before.
    case piped(Outcome)
  }

  /// Runs the stages in order and stores the result in the pipeline's variables.
  mutating func evaluate(_ pipeline: Pipeline, dot: Outcome) throws -> Outcome {
    var previous: Outcome?
    for stage in pipeline.stages {
      var arguments = stage.arguments.map(Argument.written)
      if let previous { arguments.append(.piped(previous)) }
      do {
        previous = try evaluate(stage.head, arguments, dot: dot).settled
      } catch {
        throw locate(error, in: stage.span)
      }
    }
    let result = previous ?? .absent
    for target in pipeline.targets { try set(target, to: result) }
    return result
  }

  /// The arguments go to the last element of the term: its last field, or else its root.
  private mutating func evaluate(_ term: Term, _ arguments: [Argument], dot: Outcome) throws -> Outcome {
    try rendering.charge(1 + term.path.count)
    var current = try evaluate(term.root, term.path.isEmpty ? arguments : [], dot: dot)
    for (index, name) in term.path.enumerated() {
      current = try select(name, from: current, index == term.path.count - 1 ? arguments : [], dot: dot)
    }
    return current
  }

  private mutating func evaluate(_ root: Term.Root, _ arguments: [Argument], dot: Outcome) throws -> Outcome {
    switch root {
    case .function(let name):
      if let function = rendering.template.functions[name] ?? Builtins.functions[name] {
        return try call(function, name, arguments, dot: dot)
      }
      guard let decisive = Builtins.shortCircuits[name] else { throw FunctionFailure("unknown function " + name) }
      return try first(of: arguments, whoseTruthIs: decisive, dot: dot)
    case _ where !arguments.isEmpty: throw FunctionFailure("only a function or a method takes arguments")
    case .dot: return dot
    case .variable(let variable): return try value(of: variable)
    case .constant(.typed(.nil)): throw FunctionFailure("nil can only be an argument")
    case .constant(let constant): return .value(try Self.value(of: constant, as: .any))
    case .group(let pipeline):
      try rendering.descend()
      defer { rendering.ascend() }
      return try evaluate(pipeline, dot: dot)
    }
  }

  /// `owner.name`: a method's result, a field or a map's entry.
  private mutating func select(
    _ name: ByteString, from owner: Outcome, _ arguments: [Argument], dot: Outcome
  ) throws -> Outcome {
    let found: Outcome
    switch owner {
    case .absent: return try missing(name, in: nil)
    case .lacking(let key, let value):
      guard value.isTrue else { return owner }
      return .lacking(key: key, try select(name, from: .value(value), arguments, dot: dot).plain)
    case .value(.map(let map)):
      if let method = map.methods[name] { return try call(method, name, arguments, dot: dot) }
      found = try map[name].map { Outcome.value($0) } ?? missing(name, in: map)
    case .value(let value):
      guard case .object(let object) = value, let member = try object.member(name) else {
        throw FunctionFailure("\(value.typePhrase) has no field or method \(Quoting.quoted(name))")
      }
      switch member {
      case .method(let method): return try call(method, name, arguments, dot: dot)
      case .field(let field): found = Outcome(field)
      }
    }
    guard arguments.isEmpty else {
      throw FunctionFailure(Quoting.quoted(name) + " is not a method and takes no arguments")
    }
    return found
  }

  /// What a missing key yields. The map itself may be absent too.
  private func missing(_ key: ByteString, in map: TemplateMap?) throws -> Outcome {
    switch rendering.template.missingKey {
    case .default: return .absent
    case .zero: return map.map { .value($0.zeroElement) } ?? .absent
    case .awaited: return map.map { $0.standIn(for: key) ?? .value($0.zeroElement) } ?? .absent
    case .error: throw FunctionFailure("the key " + Quoting.quoted(key) + " is missing")
    }
  }

  /// `and` and `or`: evaluates arguments only until one decides, and yields that one or the last.
  private mutating func first(of arguments: [Argument], whoseTruthIs decisive: Bool, dot: Outcome) throws -> Outcome {
    guard !arguments.isEmpty else { throw FunctionFailure("expected at least 1 argument, but got 0") }
    var result = Outcome.absent
    for argument in arguments {
      result = try value(of: argument, as: .any, dot: dot)
      if result.plain.isTrue == decisive { break }
    }
    return result.settled
  }

  private mutating func call(
    _ function: TemplateFunction, _ name: ByteString, _ arguments: [Argument], dot: Outcome
  ) throws -> Outcome {
    var outcomes: [Outcome] = []
    for (argument, type) in zip(arguments, try function.parameterTypes(forCount: arguments.count)) {
      outcomes.append(try value(of: argument, as: type, dot: dot))
    }
    let values = outcomes.map(\.plain)
    let lackingKey = outcomes.compactMap(\.lackingKey).first
    if rendering.template.missingKey == .awaited, let standIn = AwaitedKeys.standIn(forCallOf: name, values) {
      return standIn
    }
    guard let lackingKey else { return Outcome(try function.run(as: name, values, in: rendering)) }

    do {
      let result = try function.run(as: name, values, in: rendering)
      return AwaitedKeys.lackingKey(ofCallOf: name, outcomes).map { .lacking(key: $0, result) } ?? Outcome(result)
    } catch {
      // It may take the real value.
      rendering.wait(for: lackingKey)
      throw error
    }
  }

  private mutating func value(of argument: Argument, as type: ValueType, dot: Outcome) throws -> Outcome {
    switch argument {
    case .piped(let outcome): return try converted(outcome, to: type)
    case .written(let term):
      do {
        if case .constant(let constant) = term.root { return .value(try Self.value(of: constant, as: type)) }
        return try converted(try evaluate(term, [], dot: dot), to: type)
      } catch {
        throw locate(error, in: term.span)
      }
    }
  }

  private func converted(_ outcome: Outcome, to type: ValueType) throws -> Outcome {
    guard let key = outcome.lackingKey else { return .value(try Self.value(of: outcome, as: type)) }
    return .lacking(key: key, type.admit(outcome.plain) ?? .zero(of: type))
  }

  private static func value(of constant: Constant, as type: ValueType) throws -> TemplateValue {
    if let value = constant.value(as: type) { return value }
    throw FunctionFailure("this constant cannot be used as a value of type \(type.isUntyped ? ValueType.int : type)")
  }

  private static func value(of outcome: Outcome, as type: ValueType) throws -> TemplateValue {
    // Something absent passes for an empty list or map, but a stored nil does not.
    if case .value(.nil) = outcome, !type.isUntyped { throw type.mismatch(.nil) }
    guard let value = type.admit(outcome.plain) else { throw type.mismatch(outcome.plain) }
    return value
  }
}
