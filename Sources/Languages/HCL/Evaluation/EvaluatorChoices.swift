// Conditionals and `for`: the expressions that choose what is evaluated.

extension Evaluator {
  /// What a condition comes to.
  private enum Verdict {
    case holds, fails
    /// It depends on an unknown value.
    case open
    /// It has an error, which has been reported.
    case broken
  }

  private func verdict(on condition: Expression, _ scope: EvaluationContext, nullIsOpen: Bool = false) -> Verdict {
    let known: Int = diagnostics.count
    let value: Value = evaluate(condition, scope)
    if diagnostics.count > known { return .broken }
    guard nullIsOpen || !value.isNull, let verdict = Self.verdict(of: value) else {
      let found: String = value.isNull ? "null" : value.type.friendlyName
      _ = fail("Condition is not a bool", "A condition must be true or false, not \(found).", condition.range)
      return .broken
    }
    return verdict
  }

  /// Nil for a value that is not convertible to bool. Inlining this crashes the optimiser of Swift 6.3 (CopyPropagation).
  @inline(never) private static func verdict(of value: Value) -> Verdict? {
    guard let converted = try? Conversion.convert(value, to: .bool) else { return nil }
    guard let holds = converted.asBool else { return .open }
    return holds ? .holds : .fails
  }

  // MARK: Conditionals

  /// The condition selects a branch. The other branch only contributes its type, and its errors do not count.
  func conditional(
    _ condition: Expression, _ then: Expression, _ otherwise: Expression, _ whole: Expression,
    _ scope: EvaluationContext
  ) -> Value {
    let branches: [Expression] = [then, otherwise]
    let selected: Int? =
      switch verdict(on: condition, scope) {
      case .holds: 0
      case .fails: 1
      case .open, .broken: nil
      }
    let values: [Value] = branches.indices.map {
      $0 == selected ? evaluate(branches[$0], scope) : ignoringErrors(branches[$0], scope).value
    }
    func mismatch(_ detail: String) -> Value {
      fail("Branches differ in type", detail, .between(then.range, otherwise.range), context: whole.range)
    }
    guard let type = Self.commonType(of: values) else {
      let names: [String] = values.map(\.type.friendlyName)
      return mismatch("Both results must convert to one type: the first is \(names[0]), the second is \(names[1]).")
    }
    guard let selected else { return .unknown(type) }
    guard spend(values[selected].weight, whole.range) else { return .dynamic }
    do throws(Conversion.Failure) {
      return try Conversion.convert(values[selected], to: type)
    } catch {
      return mismatch("The selected result does not convert to the type of both: \(error.description).")
    }
  }

  /// A bare `null` fits any type. A value whose type is unknown leaves the result's type unknown.
  private static func commonType(of values: [Value]) -> ValueType? {
    let types: [ValueType] = values.filter { $0 != .null() }.map(\.type)
    return types.contains(.dynamic) ? .dynamic : Unification.unify(types, unsafe: true)
  }

  // MARK: Loops

  /// Runs `body` for each element that passes the clause's filter, in a scope with the loop's variables.
  /// - Returns: false if the result is incomplete: the collection, a filter or a body is unknown or has an error.
  func forEach(
    _ clause: Expression.ForClause, _ scope: EvaluationContext, _ body: (EvaluationContext) -> Bool
  ) -> Bool {
    let collection: Value = evaluate(clause.collection, scope)
    if collection == .dynamic { return false }
    guard collection.canIterate, !collection.isNull else {
      let found: String = collection.isNull ? "null" : collection.type.friendlyName
      _ = fail(
        "Not a collection", "A list, set, map, tuple or object is needed here, not \(found).", clause.collection.range)
      return false
    }
    func scoped(_ key: Value, _ value: Value) -> EvaluationContext {
      var variables: [String: Value] = clause.keyVariable.map { [$0: key] } ?? [:]
      variables[clause.valueVariable] = value
      return scope.child(variables)
    }
    guard let elements = collection.elements, !elements.isEmpty else {
      // A mistake in the filter must not depend on whether today's input happens to be empty.
      let trial: Verdict? = clause.condition.map { verdict(on: $0, scoped(.dynamic, .dynamic), nullIsOpen: true) }
      return collection.isKnown && trial != .broken
    }
    var isComplete: Bool = true
    /// The number of diagnostics after the first element with errors; later elements would repeat them.
    var reported: Int?
    for (key, value) in elements {
      let inner: EvaluationContext = scoped(key, value)
      let known: Int = diagnostics.count
      switch clause.condition.map({ verdict(on: $0, inner) }) ?? .holds {
      case .broken: return false
      case .fails: continue
      case .open: isComplete = false
      case .holds: if !body(inner) { isComplete = false }
      }
      if exhausted { return false }
      if let reported { diagnostics.removeSubrange(reported...) }
      if diagnostics.count > known { reported = diagnostics.count }
    }
    return isComplete
  }
}
