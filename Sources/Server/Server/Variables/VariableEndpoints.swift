internal import Codec
public import Model
public import State

/// Requests about variables.
public struct VariableEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let keyring: Keyring

  /// Bytes that keys and values of one variable have together at most.
  public static let largestVariable = 64 << 10

  /// A variable with what is in it; nil when there is none.
  /// - Throws: `ServerError` `.unavailable` when the variable was written under a key that no server has.
  public func variable(_ key: VariableKey, in state: StateReader) async throws(ServerError) -> Variable? {
    guard let stored = state.variables[key]?.value else { return nil }
    return try await decrypted(stored)
  }

  /// What a variable was before its items last changed; nil when that is not kept.
  public func previousVersion(of key: VariableKey, in state: StateReader) async throws(ServerError) -> Variable? {
    guard let stored = state.variables[key]?.value else { return nil }

    // Equal writes that race each keep a version.
    let items = try opened(stored)?.items
    for version in stored.earlier {
      let earlier = try await decrypted(stored.at(version))
      if earlier.items != items { return earlier }
    }
    return nil
  }

  /// A variable's earlier versions, newest first, without those whose key was removed by force.
  func earlierVersions(of stored: StoredVariable) async -> [(version: VariableVersion, variable: Variable)] {
    var found: [(version: VariableVersion, variable: Variable)] = []
    for version in stored.earlier {
      if let variable = try? await decrypted(stored.at(version)) { found.append((version, variable)) }
    }
    return found
  }

  /// Sets a variable.
  /// - Parameter expected: the modify index that it must have, 0 when it must not exist; nil for any.
  /// - Returns: the variable as it is now.
  /// - Throws: `VariableConflict` when it has another index.
  public func setVariable(_ given: Variable, _ key: VariableKey, expecting expected: UInt64?) async throws -> Variable {
    let cipher = try await keyring.variableCipher()
    try check(given, key)
    var payload = VariableChange()
    payload.namespace = key.namespace
    payload.path = key.path
    payload.expectedIndex = expected
    payload.lockID = try lockID(of: given)
    payload.sealed = try encrypted(given.items, key, cipher)
    payload.keepsVersion = true

    // A variable that cannot be decrypted counts as changed.
    let current = reader.variables[key]?.value
    let isUnchanged = (try? current.flatMap(opened))?.items == given.items
    let applied = try await change(payload, key, repeating: isUnchanged ? current?.sealed : nil)
    guard let stored = applied.changes.variable(key)?.value else {
      throw ServerError(.internal, "variable \"\(key.path)\" was not found after it was written")
    }
    // What was encrypted a moment ago need not be decrypted to be shown.
    var variable: Variable = shown(stored, items: given.items)
    // Only its holder can write a locked variable, and goes on with this answer.
    variable.lock?.id = payload.lockID.description
    return variable
  }

  /// Acquires, renews or gives back a variable's lock. What the request has of items replaces what the variable has, except in a
  /// renewal: clients repeat there what they once read.
  /// - Returns: the variable as it is now, with its lock's id for who has just acquired or renewed it. After a release it has only
  ///   the request's items.
  /// - Throws: `VariableConflict` when another one holds the lock, or it was lost.
  public func changeLock(_ given: Variable, _ key: VariableKey, _ operation: LockOperation) async throws -> Variable {
    let cipher = try await keyring.variableCipher()
    var payload = VariableChange()
    payload.namespace = key.namespace
    payload.path = key.path
    payload.operation = operation
    if operation == .acquire {
      // Clients send the id that they last had. The holder keeps its lock, and anybody else gets a new id.
      let last: Identifier = try lockID(of: given)
      let isHolder: Bool = reader.variables[key]?.value.lock.map { $0.id == last && $0.isHeld(at: now) } ?? false
      (payload.operation, payload.lockID) = isHolder ? (.renew, last) : (.acquire, Identifier.random())
      payload.lockTTL = try lockTime("TTL", given.lock?.ttl, .seconds(10))
      payload.lockDelay = try lockTime("LockDelay", given.lock?.lockDelay, .zero)
    } else {
      payload.lockID = try lockID(of: given)
      if payload.lockID.isNone {
        throw ServerError(.invalid, "Lock.ID is missing: use the one returned when the lock was acquired")
      }
    }
    // A variable that is made for the lock alone may be empty.
    let isNew = reader.variables[key] == nil
    try checkPath(key.path)
    payload.keepsModifyIndex = operation == .renew
    if operation != .renew, !given.items.isEmpty || isNew {
      if !given.items.isEmpty { try check(given, key) }
      payload.sealed = try encrypted(given.items, key, cipher)
    }
    let applied = try await change(payload, key)
    // A renewal is not among the changes, and its holder may have removed the variable right after it.
    guard let stored = (applied.changes.variable(key) ?? applied.reader.variables[key])?.value else {
      throw VariableConflict(current: nil)
    }
    if operation == .release { return shown(stored, items: given.items) }
    var variable = try await decrypted(stored)
    variable.lock?.id = payload.lockID.description
    return variable
  }

  private func lockID(of variable: Variable) throws(ServerError) -> Identifier {
    guard let text = variable.lock?.id, !text.isEmpty else { return .none }
    guard let id = Identifier(text) else { throw ServerError(.invalid, "Lock.ID \"\(text)\" is not a valid lock ID") }
    return id
  }

  /// The documented default is 15 seconds, the longest a day.
  private func lockTime(_ name: String, _ text: String?, _ shortest: Nanoseconds) throws(ServerError) -> Nanoseconds {
    guard let text, !text.isEmpty else { return .seconds(15) }
    // A Go program writes a duration that it has not set as "0s".
    if Nanoseconds(parsing: text) == .zero { return .seconds(15) }
    guard let time = Nanoseconds(parsing: text), time >= shortest, time <= .hours(24) else {
      throw ServerError(.invalid, "Lock.\(name) \"\(text)\" must be a duration from \(shortest) to 24h")
    }
    return time
  }

  /// Removes a variable; one that is not there is no failure.
  /// - Throws: `VariableConflict` when it has another index than `expected`.
  public func deleteVariable(
    _ key: VariableKey, expecting expected: UInt64?, holding lock: String = ""
  ) async throws -> UInt64 {
    var holder = Variable()
    holder.lock = VariableLock()
    holder.lock?.id = lock
    var payload = VariableChange()
    payload.lockID = try lockID(of: holder)
    payload.namespace = key.namespace
    payload.path = key.path
    payload.expectedIndex = expected
    return try await change(payload, key).index
  }

  /// - Parameter sealed: the variable's present items, if the write has the same. It then adds no version, which would push out
  ///   a real one. It is still a write, or a token that may only write could test its guesses of the items.
  private func change(_ payload: VariableChange, _ key: VariableKey, repeating sealed: Blob? = nil) async throws
    -> ServerCore.Applied
  {
    let refusal: ServerError
    do throws(ServerError) {
      guard let sealed else { return try await core.propose(.variableChange(payload)) }
      return try await core.propose { state throws(ServerError) in
        var payload = payload
        if let current = state.variables[key]?.value, current.sealed == sealed {
          payload.keepsVersion = false
          payload.earlier = current.earlier
        }
        return .variableChange(payload)
      }
    } catch {
      refusal = error
    }
    // Not within the `catch`: Swift 6.3 can't optimise that, and ends.
    guard refusal.kind == .conflict else { throw refusal }
    throw VariableConflict(current: try await variable(key, in: reader))
  }

  /// A variable's items as the log has them.
  func encrypted(
    _ items: ByteKeyedMap, _ key: VariableKey, _ cipher: VariableCipher
  ) throws(ServerError) -> Blob {
    var sealed = SealedItems()
    sealed.items = items
    do {
      return Blob(try cipher.seal(Binary.encode(sealed), key.sealingContext))
    } catch {
      throw ServerError(.internal, "failed to encrypt variable \"\(key.path)\": \(error)")
    }
  }

  /// A variable with its items, whichever key they are encrypted with.
  func decrypted(_ stored: StoredVariable) async throws(ServerError) -> Variable {
    if let variable = try opened(stored) { return variable }
    // One of the others may have a key that this server was not told of, and be the only one: from its operator's hand.
    if let variableKeys = keyring.variableKeys {
      for peer in raftStatus.peers where peer.id != id {
        _ = await keyring.exchangeKeys(variableKeys, with: peer.id)
        if let variable = try opened(stored) { return variable }
      }
    }
    throw ServerError(
      .unavailable,
      "variable \"\(stored.path)\" was encrypted with another key: add that key as a line to "
        + "variables_key_file, or to variables.key in the server's data directory, and restart the server")
  }

  /// How many variables no server that answers has the key of: those of a state from before the key was removed.
  func unreadableVariables(in state: StateReader) async -> Int {
    let variables = state.variables
    func unreadable() -> Int { variables.filter { (try? opened($0.1.value)) == nil }.count }
    let ours = unreadable()
    guard ours > 0 else { return 0 }
    await keyring.fetchKeys()
    return unreadable()
  }

  /// Nil when this server does not have the key.
  private func opened(_ stored: StoredVariable) throws(ServerError) -> Variable? {
    for cipher in keyring.openingCiphers {
      do {
        let context = VariableKey(stored.namespace, stored.path).sealingContext
        guard let bytes = try cipher.open(stored.sealed.bytes, context) else { continue }
        return shown(stored, items: try Binary.decode(SealedItems.self, from: bytes).items)
      } catch {
        throw ServerError(.internal, "failed to decrypt variable \"\(stored.path)\": \(error)")
      }
    }
    return nil
  }

  private func shown(_ stored: StoredVariable, items: ByteKeyedMap) -> Variable {
    var variable = Variable()
    variable.namespace = stored.namespace
    variable.path = stored.path
    variable.items = items
    variable.createTime = stored.createTime
    variable.modifyTime = stored.modifyTime
    variable.createIndex = stored.createIndex
    variable.modifyIndex = stored.modifyIndex
    variable.lock = stored.lock?.shown(at: now, withID: false)
    return variable
  }
}

/// A variable has changed since whoever wants to change it has read it.
public struct VariableConflict: Error, Sendable {
  /// What is there; nil for nothing.
  public let current: Variable?
}

/// What is encrypted.
private struct SealedItems: Record {
  var items: ByteKeyedMap = [:]
  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Items", &items) }
}

extension VariableKey {
  /// What a variable's bytes are authenticated with: they are no other variable's.
  var sealingContext: [UInt8] { Array("\(namespace)\0\(path)".utf8) }
}

/// The documented limits of paths, keys and sizes.
private func check(_ variable: Variable, _ key: VariableKey) throws(ServerError) {
  try checkPath(key.path)
  guard !variable.items.isEmpty else { throw ServerError(.invalid, "variable missing required Items object") }
  guard variable.items[""] == nil else { throw ServerError(.invalid, "an item has no key") }
  let size = variable.items.entries.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
  guard size <= VariableEndpoints.largestVariable else {
    throw ServerError(
      .invalid, "the variable's items have \(size) bytes; the limit is \(VariableEndpoints.largestVariable)")
  }
}

private func checkPath(_ path: String) throws(ServerError) {
  let isPath =
    (1...128).contains(path.utf8.count)
    && path.utf8.allSatisfy { byte in
      switch byte {
      case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x5F, 0x7E, 0x2F: true
      default: false
      }
    }
  guard isPath else {
    throw ServerError(
      .invalid, "invalid path \"\(path)\": it must have 1 to 128 letters, digits and -_~, with slashes between segments"
    )
  }
  guard path.hasPrefix("nomad") else { return }
  let segments = path.split(atASCII: "/", omittingEmptySubsequences: false)
  if segments[0] == "nomad", segments.count < 2 || !["jobs", "job-templates"].contains(segments[1]) {
    throw ServerError(.invalid, "paths under \"nomad/\" are reserved, except nomad/jobs and nomad/job-templates")
  }
}
