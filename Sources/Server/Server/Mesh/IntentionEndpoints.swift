internal import Log
public import Model
internal import State

/// Requests about intentions.
extension MeshEndpoints {
  /// What holds for a call that no intention matches.
  public var allowsCallsByDefault: Bool { configuration.allowsCallsByDefault }

  /// Writes an intention.
  /// - Parameter replaces: whether one with the same source and destination may exist.
  /// - Returns: the intention as it is stored.
  public func write(_ intention: Intention, replaces: Bool) async throws(ServerError) -> Intention {
    let problems = intention.problems
    guard problems.isEmpty else { throw ServerError(.invalid, problems.joined(separator: "; ")) }
    let applied = try await core.propose { state throws(ServerError) in
      let old = state.intention(from: intention.source, to: intention.destination)
      if let old, !replaces {
        throw ServerError(.conflict, "the intention \(old.summary) exists: replace it with -replace, or delete it")
      }
      guard old != nil || state.intentions.count < Intention.maximumCount else {
        throw ServerError(.invalid, "there are \(Intention.maximumCount) intentions, which is the limit: delete some")
      }
      var change = IntentionChange()
      (change.intention, change.expectedIndex) = (intention, replaces ? nil : 0)
      return .intentionChange(change)
    }
    logger.info("wrote an intention", ["intention": intention.summary])
    return applied.reader.intention(from: intention.source, to: intention.destination) ?? intention
  }

  /// Deletes the intention with exactly these ends.
  /// - Returns: the log index of that.
  public func deleteIntention(from source: String, to destination: String) async throws(ServerError) -> UInt64 {
    let applied = try await core.propose { state throws(ServerError) in
      guard let old = state.intention(from: source, to: destination) else {
        throw ServerError(.notFound, "there is no intention \(source) => \(destination): see `serai intention list`")
      }
      var change = IntentionChange()
      (change.intention, change.isDeletion) = (Intention(from: old.source, to: old.destination, allows: false), true)
      return .intentionChange(change)
    }
    logger.info("deleted an intention", ["source": source, "destination": destination])
    return applied.index
  }
}

extension ServerConfiguration {
  /// Whether a call that no intention matches is allowed.
  var allowsCallsByDefault: Bool { mesh.defaultIntention.isEmpty ? !acl.isEnabled : mesh.defaultIntention == "allow" }
}
