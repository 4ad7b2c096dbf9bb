/// How functions treat the keys that `Template.MissingKey.awaited` waits for.
enum AwaitedKeys {
  /// The functions that take a map and keys.
  private static let lookUps: Set<ByteString> = ["index", "sprig_get"]

  /// Nil unless the call looks up a key that is awaited.
  static func standIn(forCallOf name: ByteString, _ arguments: [TemplateValue]) -> Interpreter.Outcome? {
    guard lookUps.contains(name), var container = arguments.first else { return nil }

    for argument in arguments.dropFirst() {
      guard case .map(let map) = container, case .string(let key) = argument else { return nil }
      guard let element = map[key] else { return map.standIn(for: key) }
      container = element
    }
    return nil
  }

  /// The key for which the result of a successful call waits. A test of a missing key waits for none, and a choice only for the
  /// key of the argument that it has chosen.
  static func lackingKey(ofCallOf name: ByteString, _ arguments: [Interpreter.Outcome]) -> TemplateDependency? {
    func firstFilled(_ choices: ArraySlice<Interpreter.Outcome>) -> Interpreter.Outcome? {
      choices.first { !Conversions.isEmpty($0.plain) }
    }

    switch name {
    case "not", "eq", "ne", "sprig_empty": return nil
    case "sprig_default": return (firstFilled(arguments.dropFirst().prefix(1)) ?? arguments.first)?.lackingKey
    case "sprig_coalesce": return (firstFilled(arguments[...]) ?? arguments.last)?.lackingKey
    case "sprig_ternary" where arguments.count == 3: return arguments[arguments[2].plain.isTrue ? 0 : 1].lackingKey
    default: return arguments.compactMap(\.lackingKey).first
    }
  }
}

extension TemplateMap {
  /// What a missing key yields; nil unless this map's keys are awaited. It is false, which an object would not be.
  func standIn(for key: ByteString) -> Interpreter.Outcome? {
    keyKind.map { .lacking(key: TemplateDependency($0, [key]), zeroElement.isNil ? .nil : .string("")) }
  }
}

extension TemplateValue {
  /// The same tree of maps and lists, in which every map has this `keyKind`.
  public func awaitingKeys(as kind: ByteString) -> TemplateValue {
    switch self {
    case .map(let map):
      .map(TemplateMap(map.entries.mapValues { $0.awaitingKeys(as: kind) }, of: map.elementType, keyKind: kind))
    case .list(let list): .list(TemplateList(list.elements.map { $0.awaitingKeys(as: kind) }, of: list.elementType))
    default: self
    }
  }
}
