internal import Async
internal import Isolation
internal import Linux
internal import Locks

/// Prepares the roots of a node's tasks: it gets the snapshots that `RootLayout` asks for.
public final class TaskRoots: Sendable {
  /// What the node's configuration says about them.
  public struct Settings: Sendable {
    let stateDirectory: String
    let agentDirectories: [String]
    let copiesLargeDirectories: Bool

    /// - Parameters:
    ///   - otherDirectories: the agent's directories and files besides `stateDirectory`. No task sees into any of them.
    ///   - copiesLargeDirectories: whether tasks get a copy of every directory.
    public init(stateDirectory: String, otherDirectories: [String], copiesLargeDirectories: Bool) {
      self.stateDirectory = stateDirectory
      agentDirectories = [stateDirectory] + otherDirectories
      self.copiesLargeDirectories = copiesLargeDirectories
    }
  }

  let snapshots: HostSnapshots
  let covers: CoverWatch
  let assemblies: AssemblyWatch
  private let settings: Settings
  /// By device, whether its file system can map ids.
  private let mappable: Mutex<[UInt64: Bool]> = .init([:])
  /// It has one thread, so that simultaneous starts share a comparison with the host.
  private let pool: BlockingPool = .init(named: "roots", threads: 1)

  /// - Parameter runtimeDirectory: the supervisor's, whose records tell which snapshots are in use.
  init(_ settings: Settings, runtimeDirectory: String) {
    self.settings = settings
    covers = CoverWatch(paths: settings.agentDirectories, runtimeDirectory: runtimeDirectory)
    assemblies = AssemblyWatch(runtimeDirectory: runtimeDirectory)
    snapshots = HostSnapshots(
      store: settings.stateDirectory + "/copies", runtimeDirectory: runtimeDirectory,
      copiesEverything: settings.copiesLargeDirectories)
  }

  /// Returns the sandbox without the entries on mounts that do not answer, and with `Root.narrow` and
  /// `Root.resolveLinks` applied.
  func resolvingEntries(of sandbox: Sandbox, narrowedTo paths: [String]) async -> (
    sandbox: Sandbox, host: HostView, notes: [String]
  ) {
    let (mounts, silent) = await MountProbe.shared.look(around: sandbox.root?.entries ?? [])

    return await pool.run { [settings] in
      var sandbox = sandbox
      sandbox.root?.entries.removeAll { silent.contains(where: $0.source.isWithin) }
      let host = HostView(agentDirectories: settings.agentDirectories, mounts: mounts, silentMounts: silent)
      let notes: [String] = sandbox.root?.narrow(to: paths, on: host) ?? []
      sandbox.root?.resolveLinks()
      return (sandbox, host, notes)
    }
  }

  /// Returns the sandbox with its root laid out, and what users are told. Its snapshots stay until the caller releases the task
  /// from `snapshots`.
  func prepare(_ sandbox: Sandbox, for task: String, _ request: RootLayout.Request, on host: HostView) async -> (
    sandbox: Sandbox, notes: [String]
  ) {
    guard let root = sandbox.root else { return (sandbox, []) }
    let askedAt = Clock.monotonicNanoseconds

    var (layout, current): (RootLayout, [StoredSnapshot?]) = await pool.run { [self] in
      let layout = RootLayout(
        of: sandbox, root: root, for: request, on: host, copiesEverything: settings.copiesLargeDirectories
      ) { canMap($0, beside: root.taskDirectory) }
      return (layout, layout.needs.map { snapshots.current($0.source, since: askedAt) })
    }

    var notes = layout.notes
    for (need, found) in zip(layout.needs, current) {
      do throws(SystemError) {
        let snapshot = if let found { found } else { try await snapshots.make(need.source, since: askedAt) }
        snapshots.hold(snapshot, for: task)
        layout.meet(need, with: snapshot)
      } catch {
        notes.append("Restart the task after an upgrade of \(need.name): no snapshot of it could be made (\(error))")
      }
    }
    return (layout.sandbox, notes)
  }

  /// Blocks.
  private func canMap(_ directory: String, beside taskDirectory: String) -> Bool {
    guard let device = try? FileStatus.of(directory).device else { return false }
    if let known = mappable.withLock({ $0[device] }) { return known }

    let isMappable = (try? directory.mappingProblem(beside: taskDirectory, below: false)) == nil
    mappable.withLock { $0[device] = isMappable }
    return isMappable
  }
}
