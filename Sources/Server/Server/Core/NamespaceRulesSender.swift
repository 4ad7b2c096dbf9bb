internal import Codec
internal import Model
internal import State

/// Adds to a stream of allocations the rules of their namespaces: with the first allocation of each, and when they change.
struct NamespaceRulesSender {
  /// As they were when the stream began.
  private let first: OrderedTable<Name, Shared<Namespace>>
  private var later: [String: Namespace] = [:]
  private var sent: [String: Namespace] = [:]

  init(_ state: StateReader) { first = state.namespaces }

  mutating func add(to message: inout NodeAllocationsMessage, written: [Namespace] = []) {
    for namespace in written { later[namespace.name] = namespace }
    let due: [String] =
      written.map(\.name).filter { sent[$0] != nil } + message.allocations.map(\.namespace).filter { sent[$0] == nil }
    for name in Set(due).sorted() {
      guard let rules = (later[name] ?? first[Name(name)]?.value)?.nodeRules else { continue }
      if sent.updateValue(rules, forKey: name) != rules { message.namespaces.append(rules) }
    }
  }
}
