/// One run of one definition: its variables and its statements. `Interpreter+Pipelines.swift` computes the values.
struct Interpreter {
  /// What an expression yields.
  ///
  /// Absence differs from a nil that is stored in a map or list: a field of something absent is absent too, whereas a
  /// field of a stored nil is an error.
  enum Outcome {
    case absent
    case value(TemplateValue)
    /// A stand-in for a key that is awaited, or a value that was made of one. It can be tested; printing it waits for the key.
    case lacking(key: TemplateDependency, TemplateValue)

    /// Nil becomes absence, as it does at the end of every stage of a pipeline.
    init(_ value: TemplateValue) { self = value.isNil ? .absent : .value(value) }

    /// Absence becomes nil.
    var plain: TemplateValue {
      switch self {
      case .absent: .nil
      case .value(let value), .lacking(_, let value): value
      }
    }

    var lackingKey: TemplateDependency? { if case .lacking(let key, _) = self { key } else { nil } }

    /// The same outcome at the end of a stage.
    var settled: Outcome { lackingKey == nil ? Outcome(plain) : self }
  }

  let rendering: Rendering
  private let source: SourceText
  /// By the numbers that the parser gave them; nil until the declaration has run.
  private var variables: [Outcome?]

  /// Renders `definition` into the rendering's output, with `data` as the dot and as `$`.
  static func run(_ definition: Definition, over data: TemplateValue, in rendering: Rendering) throws {
    try run(definition, dot: Outcome(data), in: rendering)
  }

  private static func run(_ definition: Definition, dot: Outcome, in rendering: Rendering) throws {
    try rendering.charge(definition.variableCount / 16)
    var interpreter = Interpreter(
      rendering: rendering, source: definition.source,
      variables: [dot] + repeatElement(nil, count: definition.variableCount - 1))
    _ = try interpreter.execute(definition.body, dot: dot)
  }

  func value(of variable: Variable) throws -> Outcome {
    guard let number = variable.number, let value = variables[number] else { throw Self.undeclared(variable) }
    return value
  }

  mutating func set(_ variable: Variable, to value: Outcome) throws {
    guard let number = variable.number else { throw Self.undeclared(variable) }
    variables[number] = value
  }

  private static func undeclared(_ variable: Variable) -> FunctionFailure {
    FunctionFailure("the variable " + variable.name + " has no value here; declare it with := first")
  }

  /// Adds the position and the text of `span` to an error that has no position yet.
  func locate(_ error: any Error, in span: Range<Int>) -> TemplateError {
    TemplateError(error) {
      source.message(span.isEmpty ? $0 : "in <" + source.excerpt(span) + ">: " + $0, at: span.lowerBound)
    }
  }

  /// Returns the `break` or `continue` that ended the statements early.
  private mutating func execute(_ statements: [Statement], dot: Outcome) throws -> Jump? {
    try rendering.descend()
    defer { rendering.ascend() }
    for statement in statements {
      do {
        try rendering.charge()
        if let jump = try execute(statement.kind, dot: dot) { return jump }
      } catch {
        throw locate(error, in: statement.offset..<statement.offset)
      }
    }
    return nil
  }

  private mutating func execute(_ kind: Statement.Kind, dot: Outcome) throws -> Jump? {
    switch kind {
    case .text(let span): try rendering.write(source.bytes[span])
    case .action(let pipeline):
      let value = try evaluate(pipeline, dot: dot)
      guard pipeline.targets.isEmpty else { break }
      if let key = value.lackingKey { rendering.wait(for: key) }
      try output(value.plain)
    case .include(let name, let data):
      let value = try data.map { try evaluate($0, dot: dot) } ?? Outcome.absent
      try Self.run(try rendering.definition(name), dot: value, in: rendering)
    case .jump(let jump): return jump
    case .loop(let clause, let otherwise): return try loop(clause, otherwise: otherwise, dot: dot)
    case .choice(let clauses, let movesDot, let otherwise):
      for clause in clauses {
        let value = try evaluate(clause.head, dot: dot)
        if value.plain.isTrue { return try execute(clause.body, dot: movesDot ? value : dot) }
      }
      if let otherwise { return try execute(otherwise, dot: dot) }
    }
    return nil
  }

  private func output(_ value: TemplateValue) throws {
    if case .string(let text) = value { return try rendering.write(text.bytes[...]) }
    if case .function = value { throw FunctionFailure("a function cannot be printed; use \"call\" to call it") }
    var writer = ValueWriter(rendering.limits)
    try writer.writeAsOutput(value)
    try rendering.write(writer.bytes[...])
  }

  private mutating func loop(_ clause: Clause, otherwise: [Statement]?, dot: Outcome) throws -> Jump? {
    let targets = clause.head.targets
    let head = try evaluate(clause.head, dot: dot)
    // A missing list is an empty one, whatever stands in for it.
    let isMissing = head.lackingKey != nil && !head.plain.isTrue
    let items = try LoopItems(isMissing ? .nil : head.plain, withKeys: targets.count == 2)
    if items.count == 0, let otherwise {
      // A `break` in the `else` body ends this loop; a `continue` there belongs to the loop around it.
      return try execute(otherwise, dot: dot) == .continue ? .continue : nil
    }
    for index in 0..<items.count {
      try rendering.charge()
      let item = items.item(index)
      let element = head.lackingKey.map { Outcome.lacking(key: $0, item.element) } ?? .value(item.element)
      if let last = targets.last { try set(last, to: element) }
      if targets.count == 2 { try set(targets[0], to: .value(item.key)) }
      if try execute(clause.body, dot: element) == .break { break }
    }
    return nil
  }
}
