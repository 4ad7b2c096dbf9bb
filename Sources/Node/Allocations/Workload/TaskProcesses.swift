internal import Isolation
internal import Linux
internal import Supervisor

/// The processes of a running task, as the host's /proc shows them. Calls block.
package struct TaskProcesses: Sendable {
  private let id: String
  private let recorded: RecordedCgroups

  /// A fact of the host.
  private static let cgroups = try? CgroupLayout.ofThisHost().driver

  /// Names a task by its id at the supervisor of this runtime directory.
  package init(id: String, runtimeDirectory: String) {
    self.id = id
    recorded = RecordedCgroups(runtimeDirectory: runtimeDirectory)
  }

  /// Every process in the task's cgroup, including orphans. A task that has ended has none.
  package var all: [Int32] {
    guard let path = try? recorded.path(ofTask: id) else { return [] }
    return (try? Self.cgroups?.processes(path)) ?? []
  }

  /// Returns whether any task of a supervisor has a process.
  package static func exist(runtimeDirectory: String) -> Bool {
    let ids = (try? RecordedCgroups(runtimeDirectory: runtimeDirectory).taskIDs()) ?? []
    return ids.contains { !TaskProcesses(id: $0, runtimeDirectory: runtimeDirectory).all.isEmpty }
  }

  /// The links to a process's open files.
  package static func descriptors(of process: Int32, limit: Int = .max) -> [String] {
    let folder: String = "/proc/\(process)/fd"
    let entries = (try? FileDescriptor.open(folder, [.readOnly, .directory]).entries(limit: limit)) ?? []
    return entries.map { "\(folder)/\($0.name)" }
  }
}
