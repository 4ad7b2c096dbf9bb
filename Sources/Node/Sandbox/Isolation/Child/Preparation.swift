import Linux

/// What a child that waits for a task makes besides the common steps, for the task that is expected: a user namespace with
/// its ids, those of its binds, and /dev. Most of a start's time goes into these.
///
/// The task may turn out to be another one. So everything that was made says for what, and the task's own step makes what
/// it needs where that is not it; and whatever goes wrong here is left to that step to meet again, and to tell.
public struct Preparation: Sendable, Equatable {
  /// The ids of the expected task.
  public var userNamespace: UserNamespace?
  /// Of the cgroup, as far as the next task's are written whatever was written before.
  public private(set) var limits = CgroupLimits()
  var binds: Set<BindIDs> = []
  var sharedMemoryBytes: UInt64?
  var hasIPC = false
  var sharesDevices: Bool = true

  /// For a task like the one of this plan.
  public init(like plan: Plan) {
    limits = plan.limits
    limits.cpus = nil
    limits.ioWeight = nil
    limits.hugePages = []
    limits.diskRates = nil
    // On cgroup v2 a second set of rules could only narrow the first.
    if plan.hasOwnDevices { limits.devices = nil }
    for step in plan.steps {
      switch step {
      case .userNamespace(let range): userNamespace = range
      case .chrootEntry(let entry, _, _, _): if let ids = entry.bind { binds.insert(ids) }
      case .mountDevices(let bytes, let ipc, let own):
        sharedMemoryBytes = bytes
        hasIPC = ipc
        sharesDevices = own.isEmpty
      default: continue
      }
    }
  }
}

/// What was made of a `Preparation`. The mounts are attached aside, where they go with the old root if nobody needs them:
/// dropping one by itself would cost a grace period of the kernel's.
struct Prepared {
  struct Devices {
    var mount: OpenFile
    var sharedMemoryBytes: UInt64
    var hasIPC: Bool
    var isShared: Bool
  }
  var range: UserNamespace?
  var devices: Devices?
}

extension Child {
  mutating func prepare(_ preparation: Preparation) {
    isAhead = true
    defer { isAhead = false }
    if let range = preparation.userNamespace {
      do {
        try makeUserNamespace(range)
      } catch {
        // Everything else depends on it.
        return forgetUserNamespace()
      }
    }
    var made = Prepared(range: preparation.userNamespace)
    // Of a bind, only the user namespace takes time.
    for ids in preparation.binds { _ = bindNamespace(for: ids) }
    if let bytes = preparation.sharedMemoryBytes {
      let mount = try? newDevices(
        at: try FileDescriptor.open("\(resources.templates)/\(Templates.ready)/dev", [.path, .directory]),
        sharedMemoryBytes: bytes, ipc: preparation.hasIPC, isShared: preparation.sharesDevices)
      made.devices = mount.map {
        Prepared.Devices(
          mount: $0, sharedMemoryBytes: bytes, hasIPC: preparation.hasIPC, isShared: preparation.sharesDevices)
      }
    }
    prepared = made
    endNamespaceHelper()
  }

  /// Lets go of what was made for a task with other ids.
  mutating func forgetUserNamespace() {
    prepared = nil
    namespaceHelper = nil
    userNamespace = nil
    bindNamespaces = [:]
    ids = nil
  }
}
