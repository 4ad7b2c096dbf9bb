internal import Codec
internal import HTTP
internal import Model

/// The tokens, auth methods and binding rules that earlier runs have copied, in a variable of this cluster. Without it a
/// later run would bring back what was revoked here. It holds no secret.
struct MigrationLedger {
  static let path: String = "serai/migrated"
  private static let namespace: String = "default"
  private static let attempts: Int = 5

  private var variable: Variable
  private var stored: ByteKeyedMap

  init(reading target: APIClient) throws {
    variable = try target.optional(MigrationInventory.variablePath(Self.path), namespace: Self.namespace) ?? Variable()
    (variable.namespace, variable.path) = (Self.namespace, Self.path)
    stored = variable.items
  }

  /// The key of an object that has an id in Nomad. It is short, so that some thousands fit into the variable.
  static func key(_ id: Identifier) -> String { String(id.description.suffix(12)) }

  /// For a binding rule, the value is its id here.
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
          MigrationInventory.variablePath(Self.path), ["cas": "\(variable.modifyIndex)"], body: variable,
          namespace: Self.namespace)
        (variable.modifyIndex, stored) = (written.modifyIndex, variable.items)
        return
      } catch let error as APIError where error.status == .conflict {
        var fresh: MigrationLedger = try MigrationLedger(reading: target)
        for (key, value) in variable.items.entries where stored[key] != value { fresh[key] = value }
        self = fresh
      }
    }
    throw CommandFailure("it is locked, or something else keeps changing it")
  }
}
