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
  /// Whether the node's deny lists would fail it with the host's ids. Then no wish brings those.
  var isDeniedOnHost: Bool = false
  /// What else it would lose with them, as the end of a sentence. Then no wish brings them either.
  var objection: String?
  /// The ids of its user and groups.
  var accountIDs: [UInt32] = []
  /// Ids that it may come to use, and that are mapped where there is room.
  var possibleIDs: [UInt32] = []

  init(for task: TaskStart, hostProblem: String?, allowsHostIDs: Bool) {
    (self.task, self.hostProblem) = (task, hostProblem)
    if !allowsHostIDs { refusal = "which this node gives to none (plugin option allow_host_userns = false)" }
    if task.isStrict { refusal = "which the strict isolation of its namespace does not allow" }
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
    let named: [UInt32] = NamedIDs.all(inEnvironment: task.environment) + task.namedIDs
    var own: UserNamespace? = task.userNamespace
    own?.include(accountIDs + named + possibleIDs)
    func lack(of ids: [UInt32]) -> String? {
      ids.first { own?.hostID($0) == nil }.map { "its user namespace has no room for the id \($0)" }
    }
    let socket: String? = task.hostSocket.map { "the program behind the socket \($0) may ask who calls" }
    // With a high range only a flood of ids finds no room, which any job can cause. But the groups that the host's directory
    // gives a user are not the job's choice, and Active Directory scatters them widely.
    let isNarrow: Bool = own?.firstHighID == 0
    let neededIDs: [UInt32] = isNarrow ? accountIDs : task.directoryAccount?.groups ?? []
    let required: String? = request ?? obstacle ?? need ?? lack(of: neededIDs)
    guard let reason = required ?? wish ?? socket ?? (isNarrow ? lack(of: named) : nil) else {
      return (own, lack(of: named).map { ["The task cannot use all ids that it names: \($0)"] } ?? [])
    }
    let denial: String? = isDeniedOnHost ? "which this node denies to such a user" : objection
    guard let refusal = refusal ?? (required == nil ? denial : nil) else {
      return (nil, request == nil ? ["The task has the host's user ids: \(reason)"] : [])
    }
    guard required != nil else {
      return (
        own, ["The task keeps ids of its own although \(reason): that takes the host's, \(refusal)"]
      )
    }
    throw DriverError(.unsupported, "task \"\(task.taskName)\" needs the host's own user ids (\(reason)), \(refusal)")
  }
}

extension Capability {
  /// The capabilities that work inside a user namespace. The others concern the host, or namespaces that it owns.
  private static let namespaced: Set<String> = Set(defaultNames + ["dac_read_search", "sys_ptrace"])

  /// The first of a job's added capabilities that does nothing without the host's ids.
  static func overHost(_ added: [String], seesHostProcesses: Bool) -> String? {
    added.first { !namespaced.contains($0) || ($0 == "sys_ptrace" && seesHostProcesses) }
  }

  static func reasonForHostIDs(_ name: String) -> String { "cap_add \(name) has no effect in a user namespace" }
}
