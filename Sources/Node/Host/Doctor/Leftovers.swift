internal import CNI
public import ClientConfig
internal import Codec
internal import Isolation
internal import Linux
internal import Supervisor

/// Finds what is on the host for allocations that have ended or that the cluster does not know.
public struct Leftovers {
  /// What the cluster says of an allocation.
  public enum AllocationState: Sendable { case live, ended, unknown }

  private let client: ClientConfiguration
  private let lookUp: (String) throws -> AllocationState

  /// - Parameter lookUp: asks the cluster about the allocation with this ID.
  public init(client: ClientConfiguration, lookUp: @escaping (String) throws -> AllocationState) {
    self.client = client
    self.lookUp = lookUp
  }

  /// Blocks. Only what two looks find counts: an allocation that has just ended is still being cleaned up.
  public func findings() throws -> [Finding] {
    var found: [Finding] = try look()
    if !found.isEmpty {
      Clock.sleep(nanoseconds: 2_000_000_000)
      found = try look().filter(found.contains)
    }
    return found.isEmpty ? [.ok("leftovers", "no directory, cgroup, mount or network of an ended allocation")] : found
  }

  private func look() throws -> [Finding] {
    var states: [String: AllocationState] = [:]
    var failure: (any Error)?
    /// The names of tasks and networks begin with the allocation's ID. What cannot be judged counts as live.
    func state(_ name: String) -> AllocationState {
      let id: String = String(name.prefix(36))
      guard Identifier(id) != nil, failure == nil else { return .live }
      do { states[id] = try states[id] ?? lookUp(id) } catch { failure = error }
      return states[id] ?? .live
    }
    var found: [Finding] = []
    func add(_ what: String, fix: String) { found.append(Finding(.warning, "leftovers", what, fix: fix)) }
    let restart: String = "restart the agent, which removes it; tasks keep running"
    let allocations: String = client.allocationDirectory
    for name in names(in: allocations) where state(name) == .unknown {
      add(
        "the directory \(allocations)/\(name) belongs to no known allocation",
        fix: "run `serai system gc`, or delete it; its logs, alloc/data and local go with it")
    }
    let cgroups: any CgroupDriver = try CgroupLayout.ofThisHost().driver
    var recorded: [String: String] = [:]
    do throws(SystemError) { recorded = try RecordedCgroups(runtimeDirectory: client.runtimeDirectory).paths() } catch {
      // Only root can read the records. After any other failure, the groups of running tasks would count as leftovers.
      if error.errno != .permissionDenied { throw error }
    }
    let owners = Dictionary(recorded.map { ($0.value, $0.key) }) { first, _ in first }
    for name in try cgroups.children(client.supervisorCgroup + "/task") {
      let group: String = "\(client.supervisorCgroup)/task/\(name)"
      if state(owners[group] ?? name) == .live { continue }
      add(
        "the cgroup \(group) belongs to no running allocation; processes in it: \(try cgroups.processes(group).count)",
        fix: "kill serai-supervisor: tasks keep running, and the next one removes the group")
    }
    for mount in try Proc.mounts() where mount.target.hasPrefix(allocations + "/") {
      let name: String = String(mount.target.dropFirst(allocations.count + 1))
      // An allocation's own disk stays for as long as its directory.
      guard Identifier(name) == nil, state(name) != .live else { continue }
      add("the mount \(mount.target) belongs to no running allocation", fix: "unmount it with `umount`")
    }
    let networks = NetworkManager(
      settings: client.networks.settings(stateDirectory: client.stateDirectory + "/network"))
    for orphan in try networks.orphans(isLive: { state($0) == .live }) {
      add("the \(orphan) belongs to no running allocation", fix: restart)
    }
    if let failure { throw failure }
    return found + Self.abandonedSupervisors()
  }

  /// Supervisors of other data directories whose agent is gone. They stay for as long as a task of theirs runs.
  private static func abandonedSupervisors() -> [Finding] {
    let suffix: String = "/client/supervisor"
    // A set: the children that wait for a task have the supervisor's arguments.
    let directories = Set<String>(
      names(in: "/proc").filter { Int32($0) != nil }.compactMap { process in
        let words: [Substring] = hostText("/proc/\(process)/cmdline").split(separator: "\0")
        guard words.starts(with: ["serai-supervisor", "-runtime"]), words.count > 2, words[2].hasSuffix(suffix) else {
          return nil
        }
        return String(words[2].dropLast(suffix.count))
      })
    return directories.sorted().filter { !Installation.isAgentRunning(in: $0) }.map { directory in
      Finding(
        .warning, "leftovers", "a supervisor of \(directory) runs without an agent",
        fix: "start an agent on that data_dir and stop its jobs; without tasks the supervisor ends after five minutes")
    }
  }
}
