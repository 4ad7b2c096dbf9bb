internal import Async
internal import Isolation
internal import Linux
internal import Log
internal import Supervisor
internal import Workload

/// Which cores the tasks that asked for none of their own may use: all that no other task has for itself, nor the node.
/// Pure; `SharedCores` carries it out.
struct CoreSharing {
  /// The cores that tasks may use; none where they can't be bound to any.
  let usable: [Int]
  /// Whether the host has more cores than these, so that every task has to be bound.
  let isPartOfHost: Bool
  private var owned: [String: [Int]] = [:] { didSet { share() } }
  /// The cores for all others, as a list. Worked out when somebody's own cores change: tasks without any come and go often.
  private var shared = ""
  /// What tasks that are being started will be bound to.
  private var starting: [String: String] = [:]
  /// What running tasks are bound to.
  private var bound: [String: String] = [:]
  /// Those of them that may have to be bound anew.
  private var stale: Set<String> = []

  init(usable: [Int], isPartOfHost: Bool) {
    self.usable = usable
    self.isPartOfHost = isPartOfHost
    share()
  }

  /// The scheduler counts a core as its megahertz, so there are some left whenever there is a task that needs them; should
  /// there be none, everybody shares.
  private mutating func share() {
    let taken = Set(owned.values.joined())
    let left = usable.filter { !taken.contains($0) }
    shared = CoreList.text(left.isEmpty ? usable : left)
    stale = Set(bound.keys)
  }

  /// An attempt of a task begins.
  /// - Parameter cores: those that it has for itself; "" for none.
  /// - Returns: what to bind it to; "" for nothing.
  mutating func enter(_ attempt: String, cores: String) -> String {
    if !cores.isEmpty {
      owned[attempt] = CoreList.cores(cores)
      return cores
    }
    if usable.isEmpty { return "" }
    starting[attempt] = shared
    return owned.isEmpty && !isPartOfHost ? "" : shared
  }

  /// Its processes are there; from now on they can be bound to others.
  mutating func started(_ attempt: String) {
    guard let cores = starting.removeValue(forKey: attempt) else { return }
    bound[attempt] = cores
    stale.insert(attempt)
  }

  /// An attempt that an earlier agent started goes on; what it was bound to is not known.
  mutating func recovered(_ attempt: String, cores: String) {
    _ = enter(attempt, cores: cores)
    guard starting.removeValue(forKey: attempt) != nil else { return }
    bound[attempt] = ""
    stale.insert(attempt)
  }

  /// Nothing of it runs any more.
  mutating func left(_ attempt: String) {
    starting[attempt] = nil
    bound[attempt] = nil
    if owned[attempt] != nil { owned[attempt] = nil }
  }

  /// An attempt that is to be bound to other cores than it is, which counts as done; nil when there is none.
  mutating func next() -> (attempt: String, cores: String)? {
    while let attempt = stale.popFirst() {
      guard let before = bound[attempt], before != shared else { continue }
      bound[attempt] = shared
      return (attempt, shared)
    }
    return nil
  }
}

/// Keeps tasks off the cores that others have for themselves, while those have them.
actor SharedCores {
  private var sharing: CoreSharing
  private let cgroups: (any CgroupDriver)?
  private let parent: String
  private let recorded: RecordedCgroups

  private let log: Logger
  private var isSettling = false

  /// - Parameters:
  ///   - parent: the control group that the tasks' own ones are in.
  ///   - reserved: the cores that no task may use, as a list.
  init(below parent: String, runtimeDirectory: String, reserved: String, log: Logger) async {
    let (cgroups, all) = await BlockingPool.node.run { () throws(Never) -> ((any CgroupDriver)?, [Int]) in
      let cgroups = try? CgroupLayout.ofThisHost().driver
      return (cgroups, CoreList.cores(cgroups?.cores(of: parent) ?? ""))
    }
    let kept = Set(CoreList.cores(reserved))
    let usable = all.filter { !kept.contains($0) }
    sharing = CoreSharing(usable: usable, isPartOfHost: usable.count < all.count)
    self.cgroups = cgroups
    self.parent = parent
    recorded = RecordedCgroups(runtimeDirectory: runtimeDirectory)

    self.log = log
  }

  /// See `CoreSharing.enter`.
  func enter(_ attempt: String, cores: String) async -> String {
    let own = sharing.enter(attempt, cores: cores)
    await settle()
    return own
  }

  /// See `CoreSharing.started`.
  func started(_ attempt: String) async {
    sharing.started(attempt)
    await settle()
  }

  /// See `CoreSharing.recovered`.
  func recovered(_ attempt: String, cores: String) async {
    sharing.recovered(attempt, cores: cores)
    await settle()
  }

  /// See `CoreSharing.left`.
  func left(_ attempt: String) async {
    sharing.left(attempt)
    await settle()
  }

  /// One at a time: what comes meanwhile is seen by the loop that runs.
  private func settle() async {
    guard !isSettling, let cgroups else { return }
    isSettling = true
    defer { isSettling = false }
    while let (attempt, cores) = sharing.next() {
      let problem = await BlockingPool.node.run { [recorded, parent] () throws(Never) -> String? in
        do throws(SystemError) {
          // The cores of a task in a group of the host's are for the host's operator to choose.
          guard let group = try recorded.path(ofTask: attempt), Files.parent(of: group) == parent else { return nil }
          if cgroups.cores(of: group) != cores { try cgroups.bind(group, toCores: cores) }
          return nil
        } catch {
          return "\(error)"
        }
      }
      // It may have ended meanwhile.
      if let problem {
        log.debug("bind a task to the cores that are left, ignoring", ["task": attempt, "error": problem])
      }
    }
  }
}
