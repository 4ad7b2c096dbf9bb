internal import Isolation
internal import Linux

/// Decides whether a task has its allocation's user ids or the host's. Every driver that isolates users asks here.
struct UserIDChoice {
  let task: TaskStart
  /// Why this host cannot give tasks ids of their own; nil when it can.
  let hostProblem: String?
  /// Why the node does not give this task the host's ids, as the end of a sentence; nil when it does.
  var refusal: String?
  /// The option by which the job asks for the host's ids.
  var request: String?
  /// Why the task cannot run without them.
  var need: String?
  /// Why it would notice ids of its own. It keeps those, with an event, where the host's are refused.
  var wish: String?

  init(for task: TaskStart, hostProblem: String?, allowsHostIDs: Bool) {
    (self.task, self.hostProblem) = (task, hostProblem)
    if !allowsHostIDs { refusal = "which this node gives to none (plugin option allow_host_userns = false)" }
  }

  /// Why the allocation has no ids for this task, whatever its driver's options are.
  var obstacle: String? {
    if let hostProblem { return "this host cannot map ids: \(hostProblem)" }
    if task.userNamespace == nil { return "all ranges of ids on this node are taken" }
    return task.volumes.first { $0.propagation != .private }.map { "\($0.target) shares its mounts with the host" }
  }

  /// The task's ids, nil for the host's, and what users are told.
  ///
  /// - Throws: `.unsupported` when the task needs the host's ids and the node refuses them.
  func decide() throws(DriverError) -> (range: UserNamespace?, notes: [String]) {
    let required: String? = request ?? obstacle ?? need
    guard let reason = required ?? wish else { return (task.userNamespace, []) }
    guard let refusal else { return (nil, request == nil ? ["The task has the host's user ids: \(reason)"] : []) }
    guard required != nil else {
      return (
        task.userNamespace, ["The task keeps ids of its own although \(reason): that takes the host's, \(refusal)"]
      )
    }
    throw DriverError(.unsupported, "task \"\(task.taskName)\" needs the host's own user ids (\(reason)), \(refusal)")
  }
}
