/// Finding the one type that several values can take, as collections and conditionals need it.
public enum Unification {
  /// The type that values of all `types` convert to without loss; nil when there is none.
  ///
  /// Numbers and bools become strings beside a string; tuples become lists and objects become maps beside those, or when
  /// their shapes differ.
  ///
  /// `dynamic` among the types goes to any type. Where the others do not go to one, the result is `dynamic` too: what is still
  /// unknown decides.
  ///
  /// - Parameter unsafe: a type will do that values convert to, if only some of them.
  public static func unify(_ given: [ValueType], unsafe: Bool = false) -> ValueType? {
    let types = given.filter { $0 != .dynamic }
    if types.allSatisfy({ $0 == types.first }) { return types.first ?? .dynamic }
    let shapes = types.compactMap(Shape.init)
    if shapes.count == types.count, shapes.allSatisfy({ $0.family == shapes[0].family }) {
      let merged = merge(shapes)
      // Only a mix of collections and structures may still have one of its own types to fall back on.
      if merged != nil || shapes.allSatisfy({ ($0.labels == nil) == (shapes[0].labels == nil) }) { return merged }
    }
    func common(_ converts: (ValueType, ValueType) -> Bool) -> ValueType? {
      types.first { candidate in types.allSatisfy { converts($0, candidate) } }
    }
    return common(Conversion.isSafe) ?? (unsafe ? common(Conversion.canConvert) : nil)
      ?? (given == types ? nil : .dynamic)
  }

  /// Structures with the same labels unify member by member. Anything else becomes a collection of all members.
  private static func merge(_ shapes: [Shape]) -> ValueType? {
    let model = shapes[0]
    guard let labels = model.labels, shapes.allSatisfy({ $0.labels == labels }) else {
      return unify(shapes.flatMap(\.members)).map(model.family.collection)
    }
    let members = labels.indices.compactMap { index in unify(shapes.map { $0.members[index] }) }
    guard members.count == labels.count else { return nil }
    return model.family == .keyed ? .object(Dictionary(zip(labels, members)) { first, _ in first }) : .tuple(members)
  }

  private enum Family {
    case keyed, ordered, unordered

    func collection(of element: ValueType) -> ValueType {
      self == .keyed ? .map(element) : self == .ordered ? .list(element) : .set(element)
    }
  }

  /// A type that contains other types, in one form for all five kinds.
  private struct Shape {
    let family: Family
    /// One for each member of an object or tuple (where it is empty). Nil for a collection, which has one member.
    let labels: [String]?
    let members: [ValueType]

    init?(_ type: ValueType) {
      switch type {
      case .map(let element): (family, labels, members) = (.keyed, nil, [element])
      case .list(let element): (family, labels, members) = (.ordered, nil, [element])
      case .set(let element): (family, labels, members) = (.unordered, nil, [element])
      case .tuple(let elements): (family, labels, members) = (.ordered, elements.map { _ in "" }, elements)
      case .object(let attributes, _):
        let sorted = attributes.sorted { $0.key < $1.key }
        (family, labels, members) = (.keyed, sorted.map(\.key), sorted.map(\.value))
      case .dynamic, .string, .number, .bool: return nil
      }
    }
  }
}
