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
    let copiesLargeDirectories: Bool?

    /// - Parameters:
    ///   - otherDirectories: the agent's directories and files besides `stateDirectory`. No task sees into any of them.
    ///   - copiesLargeDirectories: true copies every directory. False copies a Java runtime only for a `java` task.
    public init(stateDirectory: String, otherDirectories: [String], copiesLargeDirectories: Bool?) {
      self.stateDirectory = stateDirectory
      agentDirectories = [stateDirectory] + otherDirectories
      self.copiesLargeDirectories = copiesLargeDirectories
    }
  }

  /// A root whose snapshots are being gathered.
  private struct Draft {
    var layout: RootLayout
    /// The needs for which no current snapshot exists.
    var unmet: [RootLayout.Need] = []
    var notes: [String] = []
    var hasRuntimes: Bool = false
  }

  let snapshots: HostSnapshots
  private let settings: Settings
  private let survey: WriteSurvey = .init()
  private let runtimes: Mutex<[String]> = .init([])
  /// It has one thread, so that simultaneous starts share a comparison with the host.
  private let pool: BlockingPool = .init(named: "roots", threads: 1)

  /// - Parameter runtimeDirectory: the supervisor's, whose records tell which snapshots are in use.
  init(_ settings: Settings, runtimeDirectory: String) {
    self.settings = settings
    snapshots = HostSnapshots(
      store: settings.stateDirectory + "/copies", runtimeDirectory: runtimeDirectory,
      copiesEverything: settings.copiesLargeDirectories == true)
  }

  /// Takes note of the host's Java runtimes, and copies them in the background.
  func noteRuntimes(_ homes: [String]) {
    runtimes.withLock { $0 = homes }
    snapshots.scheduleSweep()
    guard settings.copiesLargeDirectories == nil, !homes.isEmpty else { return }

    pool.submit { [self] in
      let host = HostView(agentDirectories: settings.agentDirectories)
      snapshots.makeInBackground(homes.compactMap { SnapshotSource(runtime: $0, on: host) })
    }
  }

  /// See `Root.resolveLinks`.
  func resolvingLinks(in sandbox: Sandbox) async -> Sandbox {
    await pool.run {
      var sandbox = sandbox
      sandbox.root?.resolveLinks()
      return sandbox
    }
  }

  /// Returns the sandbox with its root laid out, and a note for each snapshot that failed. The others stay until the caller
  /// releases the task from `snapshots`.
  /// - Parameter runtime: the Java runtime for whose snapshot the task waits.
  func prepare(_ sandbox: Sandbox, for task: String, isStrict: Bool, runtime: String?) async -> (
    sandbox: Sandbox, notes: [String]
  ) {
    guard let root = sandbox.root else { return (sandbox, []) }
    let askedAt = Clock.monotonicNanoseconds

    let homes = Set(runtimes.withLock { $0 } + [runtime].compactMap { $0 }).sorted()

    // The runtimes come second, because one that lies in a snapshot needs no other.
    @Sendable func placingRuntimes(in draft: Draft) -> Draft {
      var draft = draft
      draft.unmet = draft.layout.placeRuntimes(homes, ownRuntime: runtime)
      draft.hasRuntimes = true
      return takeCurrent(draft, for: task, since: askedAt)
    }

    var draft = await pool.run { [self] in
      let host = HostView(agentDirectories: settings.agentDirectories)
      var draft = Draft(layout: RootLayout(of: sandbox, root: root, on: host))
      draft.unmet = draft.layout.chooseForms(
        copiesEverything: settings.copiesLargeDirectories == true, isStrict: isStrict, survey: survey)
      draft = takeCurrent(draft, for: task, since: askedAt)
      return draft.unmet.isEmpty ? placingRuntimes(in: draft) : draft
    }
    draft = await makeMissing(draft, for: task, since: askedAt)

    if !draft.hasRuntimes {
      draft = await pool.run { [draft] in placingRuntimes(in: draft) }
      draft = await makeMissing(draft, for: task, since: askedAt)
    }
    return (draft.layout.sandbox, draft.notes)
  }

  private func takeCurrent(_ draft: Draft, for task: String, since askedAt: Int64) -> Draft {
    var result = draft
    result.unmet = []

    for need in draft.unmet {
      if let snapshot = snapshots.current(need.source, since: askedAt) {
        snapshots.hold(snapshot, for: task)
        result.layout.meet(need, with: snapshot)
      } else {
        result.unmet.append(need)
      }
    }
    return result
  }

  private func makeMissing(_ draft: Draft, for task: String, since askedAt: Int64) async -> Draft {
    var result = draft

    for need in draft.unmet where need.isAwaited {
      do throws(SystemError) {
        let snapshot = try await snapshots.make(need.source, since: askedAt)
        snapshots.hold(snapshot, for: task)
        result.layout.meet(need, with: snapshot)
      } catch {
        result.notes.append(
          "Restart the task after an upgrade of \(need.name): no snapshot of it could be made (\(error))")
      }
    }

    if settings.copiesLargeDirectories == nil {
      snapshots.makeInBackground(draft.unmet.filter { !$0.isAwaited }.map(\.source))
    }
    return result
  }
}
