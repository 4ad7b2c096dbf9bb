internal import HCL

/// The `locals` blocks: names for values, which may refer to one another in any order.
struct Locals {
  private(set) var diagnostics: [Diagnostic] = []
  /// All locals as the object that `local` is.
  private(set) var object: Value = .object([:])

  init(_ body: Body, functions: [String: Function], variables: Value) {
    var pending: [HCL.Attribute] = []
    var names: Set<String> = []
    for block in body.blocks("locals") {
      for inner in block.body.blocks {
        diagnostics.append(
          Diagnostic(
            .error, "Unexpected block", "A locals block holds only name = value lines.", subject: inner.headerRange))
      }
      for attribute in block.body.attributes {
        if names.insert(attribute.name).inserted {
          pending.append(attribute)
        } else {
          diagnostics.append(
            Diagnostic(
              .error, "Duplicate local", "The local \"\(attribute.name)\" is defined twice.",
              subject: attribute.nameRange))
        }
      }
    }
    evaluate(pending, names: names, functions: functions, variables: variables)
  }

  /// Evaluates each local after those that it refers to (Kahn's topological order), in time linear in the references.
  private mutating func evaluate(
    _ attributes: [HCL.Attribute], names: Set<String>, functions: [String: Function], variables: Value
  ) {
    let references: [References] = attributes.map { References(of: $0, among: names) }
    var missing: [Int] = references.map(\.names.count)
    var dependents: [String: [Int]] = [:]
    for (place, found) in references.enumerated() {
      for name in found.names { dependents[name, default: []].append(place) }
    }
    var values: [String: Value] = [:]
    var ready: ArraySlice<Int> = attributes.indices.filter { missing[$0] == 0 }[...]
    var nextRound: [Int] = []
    while let place = ready.popFirst() {
      let attribute: HCL.Attribute = attributes[place]
      var visible: [String: Value] = references[place].needsAll ? values : [:]
      for name in references[place].names { visible[name] = values[name] }
      let context = EvaluationContext(
        variables: ["var": variables, "local": .object(visible)], functions: functions,
        unresolved: { traversal in
          ["vars", "locals"].contains(traversal.root) ? nil : .string("${" + traversal.text + "}")
        })
      let evaluated = attribute.expression.evaluated(in: context)
      diagnostics += evaluated.diagnostics
      values[attribute.name] = evaluated.diagnostics.hasErrors ? .dynamic : evaluated.value
      for dependent in dependents[attribute.name] ?? [] {
        missing[dependent] -= 1
        if missing[dependent] == 0 { nextRound.append(dependent) }
      }
      // Each round in the order of the file, which decides what `local["name"]` can see.
      if ready.isEmpty { (ready, nextRound) = (nextRound.sorted()[...], []) }
    }
    for attribute in attributes where values[attribute.name] == nil {
      diagnostics.append(
        Diagnostic(
          .error, "Circular local", "The local \"\(attribute.name)\" needs its own value, directly or through others.",
          subject: attribute.nameRange))
    }
    object = .object(values)
  }

  /// The locals that one local's expression refers to.
  private struct References {
    var names: Set<String> = []
    /// It uses `local` as a whole, by index, or with an unknown name, for which a similar one is to be suggested.
    var needsAll: Bool = false

    init(of attribute: HCL.Attribute, among defined: Set<String>) {
      for traversal in attribute.expression.variables where traversal.root == "local" {
        if case .attribute(let name)? = traversal.steps.first?.kind, defined.contains(name) {
          names.insert(name)
        } else {
          needsAll = true
        }
      }
    }
  }
}
