internal import Codec
internal import Model

/// The tokens, auth methods and binding rules that earlier runs have copied, in a variable of this cluster. Without it a
/// later run would bring back what was revoked here. It holds no secret.
struct MigrationLedger {
  static let path: String = "serai/migrated"
  private static let namespace: String = "default"

  private var variable: Variable
  private let stored: ByteKeyedMap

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

  var hasChanged: Bool { variable.items != stored }

  func write(to target: APIClient) throws {
    let _: JSONValue = try target.put(
      MigrationInventory.variablePath(Self.path), ["cas": "\(variable.modifyIndex)"], body: variable,
      namespace: Self.namespace)
  }
}
