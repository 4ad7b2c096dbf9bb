internal import Isolation
internal import Linux

/// Keeps a task with the host's ids from the processes and IPC objects of the host's users.
///
/// A job may name any user but root, and in the host's namespaces it would be that user. Where no other wall stops it and the
/// node does not allow it, the task gets a namespace of its own. It is not refused, so that jobs which only look keep running.
struct HostNamespaceGate {
  /// The host's namespaces that the task asks for and cannot have together with the host's ids.
  let withheld: Namespaces
  /// Whether it may share IPC objects only because it is nobody, who owns none of the host's.
  private let mustStayNobody: Bool

  /// The first version of Landlock that confines signals.
  private static let landlockWithScopes: Int32 = 6

  /// - Parameter isNobody: whether the task's user is nobody and cannot become another.
  init(_ config: IsolationConfig, _ settings: IsolationSettings, isNobody: Bool) {
    var gated: Namespaces = config.hostNamespaces.subtracting(settings.namespacesForHostIDs)
    // Landlock keeps it from signals, memory and files, and the filter from limits and priorities.
    if settings.landlockVersion ?? 0 >= Self.landlockWithScopes && config.seccomp != .unconfined { gated.remove(.pid) }
    mustStayNobody = gated.contains(.ipc) && isNobody && !config.addedCapabilities.contains("ipc_owner")
    withheld = mustStayNobody ? gated.subtracting(.ipc) : gated
  }

  /// What users are told of a task that has the host's ids.
  var notes: [String] {
    AllowedModes.keys(of: withheld).map {
      "The task has its own \($0) namespace: it has the host's user ids, \(AllowedModes.refusalOfHostIDs(with: $0))"
    }
  }

  /// Applies it to the sandbox of a task that has the host's ids. Blocks.
  func enforce(on sandbox: inout Sandbox) {
    sandbox.namespaces.formUnion(withheld)
    // As the first process of a namespace the program would ignore signals and have to reap orphans.
    if withheld.contains(.pid) { sandbox.usesInit = true }
    guard mustStayNobody else { return }
    // The job's own /etc/passwd and /etc/group may give nobody any ids.
    let nobody: Account? = Accounts.ofHost.account("nobody")
    sandbox.deniedUserIDs += Self.ids(except: nobody.map { [$0.uid] } ?? [])
    sandbox.deniedGroupIDs += Self.ids(except: nobody.map { [$0.gid] + $0.groups } ?? [])
  }

  /// All ids but these and 65534, which nobody has in a root without /etc/passwd.
  private static func ids(except kept: [UInt32]) -> [ClosedRange<UInt32>] {
    var (ranges, next): ([ClosedRange<UInt32>], UInt32) = ([], 0)
    for id in Set(kept + [65534]).sorted() where id < .max {
      if next < id { ranges.append(next...id - 1) }
      next = id + 1
    }
    return ranges + [next...UInt32.max]
  }
}

extension IsolationSettings {
  /// The host's namespaces that the operator has opened: by name, as the default, or by letting jobs take over the node anyway.
  fileprivate var namespacesForHostIDs: Namespaces {
    if allowedCapabilities.contains("sys_admin") || allowedHostPaths.contains(where: \.pathSegments.isEmpty) {
      return [.pid, .ipc]
    }
    return allowedModes.allowed.union(privatePIDs ? [] : .pid).union(privateIPC ? [] : .ipc)
  }
}

extension Accounts {
  /// The host's users and groups, as far as its files can be read. Blocks.
  static var ofHost: Accounts {
    Accounts(passwd: (try? Files.read("/etc/passwd")) ?? [], group: (try? Files.read("/etc/group")) ?? [])
  }
}
