internal import Codec
internal import HTTP
internal import Model

/// The two ways in which `var put` treats the items that it was not given.
struct VariableWrite {
  /// How often a write starts again because somebody else has written in between.
  private static let attempts: Int = 10

  let variable: Variable
  let namespace: String?
  let query: [String: String]
  let invocation: Invocation

  private var route: String { variablePath(variable.path) }

  /// Removes them only with `-force`, or with an index, which names the version that the user means to replace.
  func replace() throws -> Variable {
    if invocation.has("force") || query["cas"] != nil {
      return try invocation.client.put(route, query, body: variable, namespace: namespace)
    }

    do {
      return try write { old in
        try requireAllItems(of: old)
        return variable
      }
    } catch let error as APIError where error.status == .forbidden {
      return try createUnread()
    }
  }

  private func requireAllItems(of old: Variable?) throws {
    let missing = (old?.items.entries ?? []).map(\.key).filter { variable.items[$0] == nil }
    if missing.isEmpty { return }

    let keys = missing.map { "\"\($0)\"" }.joined(separator: ", ")
    throw CommandFailure(
      "This would remove \(keys) from variable \"\(variable.path)\", so nothing was written: "
        + "use -merge to keep the other items, or -force to remove them")
  }

  /// A token that may write and not read cannot see what it would remove, so it only creates.
  private func createUnread() throws -> Variable {
    do {
      return try invocation.client.put(route, ["cas": "0"], body: variable, namespace: namespace)
    } catch let error as APIError where error.status == .conflict {
      throw CommandFailure(
        "Variable \"\(variable.path)\" exists, and this token may not read its items: use -force to replace them all")
    }
  }

  /// Keeps them.
  /// - Returns: the variable with only the given items. The result is printed, and CI masks only the secrets that it knows.
  func merge() throws -> Variable {
    var stored = try write { old in
      var merged: Variable = variable
      for (key, value) in old?.items.entries ?? [] where merged.items[key] == nil { merged.items[key] = value }
      return merged
    }
    stored.items = variable.items
    return stored
  }

  /// Writes what `make` derives from the stored variable. The write is checked against the version that was read, so that it
  /// undoes nobody else's.
  private func write(_ make: (Variable?) throws -> Variable) throws -> Variable {
    for _ in 1...Self.attempts {
      let old: Variable? = try invocation.client.optional(route, namespace: namespace)
      let checked: [String: String] = query.merging(["cas": "\(old?.modifyIndex ?? 0)"]) { given, _ in given }
      do {
        return try invocation.client.put(route, checked, body: try make(old), namespace: namespace)
      } catch let error as APIError where error.status == .conflict && query["cas"] == nil {
        continue
      }
    }
    throw CommandFailure("Variable \"\(variable.path)\" is locked, or keeps changing: nothing was written")
  }
}
