internal import Codec
internal import HTTP
internal import Model

/// What a command remembers between its runs, as the items of a variable.
struct VariableLedger {
  /// Each conflict means that another run has written. So this many runs can write at once.
  private static let attempts: Int = 100

  private var variable: Variable
  private var stored: ByteKeyedMap

  init(at path: String, namespace: String, reading target: APIClient) throws {
    variable = try target.optional(variablePath(path), namespace: namespace) ?? Variable()
    variable.namespace = namespace
    variable.path = path
    stored = variable.items
  }

  var entries: [(key: String, value: String)] { variable.items.entries }

  subscript(key: String) -> String? {
    get { variable.items[key] }
    set { variable.items[key] = newValue }
  }

  /// Stores what has changed, beside what another run has stored meanwhile.
  mutating func write(to target: APIClient) throws {
    for _ in 0..<Self.attempts {
      guard variable.items != stored else { return }
      do {
        let written: Variable = try target.put(
          variablePath(variable.path), ["cas": "\(variable.modifyIndex)"], body: variable,
          namespace: variable.namespace)
        variable.modifyIndex = written.modifyIndex
        stored = variable.items
        return
      } catch let error as APIError where error.status == .conflict {
        var fresh: VariableLedger = try .init(at: variable.path, namespace: variable.namespace, reading: target)
        if fresh.variable.modifyIndex == variable.modifyIndex { throw CommandFailure("it is locked") }

        for (key, value) in variable.items.entries where stored[key] != value { fresh[key] = value }
        for (key, _) in stored.entries where variable.items[key] == nil { fresh[key] = nil }
        self = fresh
      }
    }
    throw CommandFailure("something else keeps changing it")
  }
}
