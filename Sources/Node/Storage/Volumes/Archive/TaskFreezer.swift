internal import Async
internal import ClientConfig
internal import Codec
internal import Drivers
internal import Isolation
internal import Linux
internal import Locks
internal import Supervisor
internal import Workload

/// Freezes the tasks of allocations, and thaws them whatever dies. Calls block.
///
/// A shell outside the agent's service waits on a pipe, and thaws when the agent's end closes. If both are killed, the next agent
/// thaws what a note in its state directory lists.
final class TaskFreezer: Sendable {
  /// The files and words of one version of cgroups.
  private struct Controls {
    let mount: String
    var file: String = "cgroup.freeze"
    var frozen: String = "1"
    var thawed: String = "0"
    var stateFile: String = "cgroup.events"
    var frozenState: String = "frozen 1"

    init() throws {
      switch try CgroupLayout.ofThisHost() {
      case .v2(let point): mount = point
      case .v1(let points):
        guard let point = points["freezer"] else {
          throw ClientError(.invalid, "the node has no cgroup freezer: stop the job first, or use -live")
        }
        mount = point
        file = "freezer.state"
        frozen = "FROZEN"
        thawed = "THAWED"
        stateFile = file
        frozenState = frozen
      }
    }

    /// A group that is missing is not frozen.
    func isFrozen(_ group: String) -> Bool {
      let state = (try? Files.readText("\(mount)/\(group)/\(stateFile)")) ?? ""
      return state.split(separator: "\n").contains { $0 == frozenState }
    }
  }

  private static let timeout: Duration = .seconds(10)
  private static let watchdog: String = #"trap '' HUP INT TERM; read -r line; for file; do echo "$0" >"$file"; done"#

  private let cgroup: String
  private let recorded: RecordedCgroups
  private let notes: String
  /// Two exports must not thaw each other's tasks.
  private let frozen: Mutex<Set<Identifier>> = .init([])

  init(_ configuration: ClientConfiguration) {
    cgroup = configuration.supervisorCgroup
    recorded = RecordedCgroups(runtimeDirectory: configuration.runtimeDirectory)
    notes = configuration.stateDirectory + "/frozen"
  }

  func thawLeftovers() throws {
    guard Files.exists(notes) else { return }

    for note in try FileDescriptor.open(notes, .directory).entries() {
      let files: [String] = try Files.readText("\(notes)/\(note.name)").split(separator: "\n").map(String.init)
      Self.write(try Controls().thawed, to: files)
    }
    try Files.removeTree(notes)
  }

  /// Calls `body` with the allocations that are frozen, which leaves out those in which no task runs.
  /// - Parameter onThaw: called as soon as the tasks run again, which a stop can bring forward.
  /// - Returns: how long tasks were frozen.
  func whileFrozen(
    _ allocations: Set<Identifier>, preparing prepare: FreezePreparer, onThaw: @escaping @Sendable () -> Void,
    _ body: (Set<Identifier>, Freeze) async throws -> Void
  ) async throws -> Nanoseconds {
    guard let first = allocations.first else {
      try await body([], Freeze {})
      onThaw()
      return .zero
    }
    try claim(allocations)
    defer { frozen.withLock { $0.subtract(allocations) } }

    let controls: Controls = try .init()
    let groups = try recorded.paths { id in AttemptID(id).map { allocations.contains($0.allocation) } ?? false }
    let files: [String] = groups.values.map { "\(controls.mount)/\($0)/\(controls.file)" }

    let note: String = "\(notes)/\(first)"
    try Files.makeDirectories(notes, permissions: 0o700)
    try Files.replace(note, with: Array(files.joined(separator: "\n").utf8))
    let (watchdog, lifeline) = try startWatchdog(writing: controls.thawed, to: files)
    let freeze = Freeze {
      Self.write(controls.thawed, to: files)
      onThaw()
    }
    defer {
      freeze.end()
      try? FileDescriptor(adopting: lifeline).close()
      _ = WaitStatus(reaping: watchdog)
      try? Files.remove(note)
    }

    for allocation in allocations { await prepare(freeze, allocation) }
    let start = Clock.monotonicNanoseconds

    // On cgroup v1 a process that forks at that moment needs another request.
    let isFrozen: Bool = try await waitUntil(within: Self.timeout) {
      Self.write(controls.frozen, to: files)
      try freeze.requireUninterrupted()
      return try groups.allSatisfy { id, group in try controls.isFrozen(group) || recorded.path(ofTask: id) == nil }
    }
    guard isFrozen else {
      throw ClientError(.system, "its tasks could not be frozen: stop the job first, or use -live")
    }

    do {
      try await body(Set(groups.keys.compactMap { AttemptID($0)?.allocation }), freeze)
    } catch {
      // An interruption is the cause of whatever has gone wrong after it.
      try freeze.requireUninterrupted()
      throw error
    }
    try freeze.requireUninterrupted()
    return groups.isEmpty ? .zero : Nanoseconds(Clock.monotonicNanoseconds - start)
  }

  private func claim(_ allocations: Set<Identifier>) throws {
    try frozen.withLock { frozen in
      guard frozen.isDisjoint(with: allocations) else {
        throw ClientError(.conflict, "its tasks are frozen for the export of another volume: try again afterwards")
      }
      frozen.formUnion(allocations)
    }
  }

  /// - Returns: the shell, and the descriptor for whose closing it waits.
  private func startWatchdog(writing word: String, to files: [String]) throws -> (pid: Int32, lifeline: Int32) {
    let pipe: Pipe = try .init()
    var request: SpawnRequest = .init(
      path: "/bin/sh", arguments: ["sh", "-c", Self.watchdog, word] + files, environment: [])
    request.streams = [pipe.read.number, nil, nil]
    request.newSession = true

    let pid: Int32 = try request.start()
    // Where this fails, the note remains.
    try? Proc.move(pid: pid, toCgroup: cgroup + "/supervisor")

    let ends: (read: Int32, write: Int32) = pipe.release()
    try? FileDescriptor(adopting: ends.read).close()
    return (pid, ends.write)
  }

  /// The group of a task that has ended is gone.
  private static func write(_ word: String, to files: [String]) {
    for file in files { try? Files.writeControl(file, word) }
  }
}
