internal import Isolation
internal import Linux

/// The node's rules for a container's namespaces and host ids. They look at the finished sandbox, so they hold however the task
/// came by its ids. Pure.
struct ContainerGates: Sendable {
  private var modes: AllowedModes = AllowedModes()
  private var deniedUserIDs: [ClosedRange<UInt32>] = []
  private var deniedGroupIDs: [ClosedRange<UInt32>] = []

  init() {}

  /// Reads its options from a `plugin` block.
  init(_ decoder: inout ConfigDecoder) {
    modes = AllowedModes(&decoder, of: [.pid, .ipc, .user, .uts])
    deniedUserIDs = decoder.idRanges("denied_host_uids")
    deniedGroupIDs = decoder.idRanges("denied_host_gids")
  }

  /// Of the host's namespaces that a job asks for, the keys of those that a list in `allowed_modes` leaves out.
  func unlisted(among shared: Namespaces) -> [String] {
    AllowedModes.keys(of: shared.intersection(modes.refused))
  }

  /// Whether the deny lists have one of these ids.
  func deniesAny(of ids: [UInt32]) -> Bool {
    (deniedUserIDs + deniedGroupIDs).contains { ids.contains(where: $0.contains) }
  }

  /// Why a task that shares these namespaces with the host cannot have the host's ids too, as the end of a sentence; nil when
  /// it can. With both it reaches the files, memory and processes of the host's users, as a job with a host path could.
  static func refusalOfHostIDs(sharing shared: Namespaces, _ settings: ContainerSettings) -> String? {
    if settings.allowsPrivileged || settings.allowsVolumes { return nil }
    let gated: Namespaces = shared.intersection([.pid, .ipc]).subtracting(settings.gates.modes.allowed)
    return AllowedModes.keys(of: gated).first.map(AllowedModes.refusalOfHostIDs(with:))
  }

  /// Refuses what the node does not allow, and adds the ids that it denies.
  ///
  /// - Returns: what users are told.
  static func enforce(on sandbox: inout Sandbox, of task: TaskStart, _ settings: ContainerSettings) throws(DriverError)
    -> [String]
  {
    // An image may give root any name, and a job may write its id in many ways.
    sandbox.deniedUserIDs = settings.deniedUsers.contains("root") ? [0...0] : []
    guard sandbox.userNamespace == nil else { return [] }
    let shared: Namespaces = Namespaces([.pid, .ipc]).subtracting(sandbox.namespaces)
    if let refusal = refusalOfHostIDs(sharing: shared, settings) {
      throw DriverError(.unsupported, "task \"\(task.taskName)\" needs the host's own user ids, \(refusal)")
    }
    sandbox.deniedUserIDs += settings.gates.deniedUserIDs
    sandbox.deniedGroupIDs = settings.gates.deniedGroupIDs
    if sandbox.noNewPrivileges || (sandbox.deniedUserIDs.isEmpty && sandbox.deniedGroupIDs.isEmpty) { return [] }
    sandbox.noNewPrivileges = true
    return ["Set-user-id programs and file capabilities have no effect: this node denies some of the host's ids"]
  }
}
