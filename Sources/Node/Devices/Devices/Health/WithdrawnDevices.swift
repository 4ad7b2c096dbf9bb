internal import Codec

/// The devices that the agent keeps out of service, whatever their plugins say. Each table has a reason by device id.
struct WithdrawnDevices: Record {
  var disabled: [String: String] = [:]
  var quarantined: [String: String] = [:]
  var failedChecks: [String: String] = [:]

  var ids: Set<String> { Set(disabled.keys).union(quarantined.keys).union(failedChecks.keys) }

  func problems(of id: String) -> [DeviceProblem] {
    [
      disabled[id].map { DeviceProblem(.withdrawn, cause: "disabled", $0.isEmpty ? "disabled" : "disabled: \($0)") },
      quarantined[id].map { DeviceProblem(.withdrawn, cause: "quarantined", "quarantined: \($0)") },
      failedChecks[id].map { DeviceProblem(.withdrawn, cause: "check", "check_command failed: \($0)") },
    ].compactMap { $0 }
  }

  mutating func enable(_ id: String) {
    disabled[id] = nil
    quarantined[id] = nil
    failedChecks[id] = nil
  }

  /// Jobs decide how they exit, so their failures can take away at most half of a model's devices.
  /// - Parameter peers: the node's devices of the same model, including this one.
  mutating func quarantine(_ id: String, among peers: [String], afterJobs count: Int) {
    guard peers.count(where: { quarantined[$0] != nil }) < peers.count / 2 else { return }
    quarantined[id] =
      "\(count) jobs failed quickly on it and succeeded on other devices; test it, then run "
      + "`serai node device enable <node> <device>`"
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Disabled", &disabled)
    v.field(2, "Quarantined", &quarantined)
    v.field(3, "FailedChecks", &failedChecks)
  }
}
