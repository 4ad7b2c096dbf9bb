package import Codec
package import Storage

/// What a node is known by; made once per data directory.
package struct NodeIdentity: Sendable, Equatable {
  package var id: Identifier
  /// Proves to servers that a request about `id` comes from this node.
  package var secretID: Identifier

  package init(id: Identifier, secretID: Identifier) { (self.id, self.secretID) = (id, secretID) }

  /// The stored identity; a new one is stored before it is used.
  package static func loadOrMake(_ store: ClientStore) async throws -> NodeIdentity {
    if let id = try await load("id", store), let secretID = try await load("secret-id", store) {
      return NodeIdentity(id: id, secretID: secretID)
    }
    var generator = SystemRandomNumberGenerator()
    let made = NodeIdentity(id: Identifier(using: &generator), secretID: Identifier(using: &generator))
    try await store.write([
      .put(.node, key: "id", Array(made.id.description.utf8)),
      .put(.node, key: "secret-id", Array(made.secretID.description.utf8)),
      .put(.node, key: unregisteredKey, [1]),
    ])
    return made
  }

  /// Marks an identity that no server has accepted yet.
  private static let unregisteredKey: String = "unregistered"

  /// Makes the identity final.
  static func noteRegistration(_ store: ClientStore) async throws {
    guard try await store.value(.node, key: unregisteredKey) != nil else { return }
    try await store.write([.delete(.node, key: unregisteredKey)])
  }

  /// A client that waited for a token has shown its secret over plain TCP, so it joins with another identity.
  static func discardIfUnregistered(_ store: ClientStore) async throws {
    guard try await store.value(.node, key: unregisteredKey) != nil else { return }
    try await store.write([.delete(.node, key: "id"), .delete(.node, key: "secret-id")])
  }

  private static func load(_ key: String, _ store: ClientStore) async throws -> Identifier? {
    guard let bytes = try await store.value(.node, key: key) else { return nil }
    let identifier = Identifier(String(decoding: bytes, as: UTF8.self))
    return identifier?.isNone == false ? identifier : nil
  }
}
