internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Model
internal import Workload

/// Knows whether a task's artifacts and templates, and what a prestart task has made, have reached the disk. A start waits for
/// no sync: the files are synced in the background, and made again if the host stops before that.
///
/// A prestart task may also have made what no disk keeps, such as a mount or a route. So it runs again after every reboot, before
/// the tasks that rely on it.
final class FileSyncHook: EarlyTaskHook {
  struct State: Record {
    /// The boot during which files were written that are not synced yet; empty when all are.
    var unsyncedBoot: String = ""
    /// The volumes that a prestart task could write to.
    var volumes: [String] = []
    /// The boot during which the task last ran; empty in a group without prestart tasks.
    var lastBoot: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "UnsyncedBoot", &unsyncedBoot)
      v.field(2, "Volumes", &volumes)
      v.field(239, "LastBoot", &lastBoot)
    }
  }

  static let name: String = "file_sync"
  private static let boot: String = (try? Proc.bootID()) ?? "unknown"

  var state: State = State()
  private let disk: DiskSync
  private var syncing: Task<Void, Never>?
  private let taskChanges: Signal = Signal()

  init(_ disk: DiskSync) { self.disk = disk }

  func apply(to results: inout TaskResults) {
    results.hasLostFiles = Self.isEarlier(state.unsyncedBoot)
    results.lastBoot = state.lastBoot
  }

  private static func isEarlier(_ boot: String) -> Bool { !boot.isEmpty && boot != Self.boot }

  func tasksChanged(in context: isolated any HookContext) { taskChanges.notify() }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    detach()
    let isPrestart: Bool = context.prestartTasks.contains(task.name)
    if state.unsyncedBoot.isEmpty, isPrestart || !task.spec.artifacts.isEmpty || !task.spec.templates.isEmpty {
      state.unsyncedBoot = Self.boot
    }
    let stage: AllocationMachine.Stage? = context.machine.members[task.name]?.stage
    if [.main, .poststart, .poststartSidecar].contains(stage), !context.machine.isStandby {
      try await waitForPrestartTasks(in: context)
    }
  }

  /// The files are written, also those that were lost.
  func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) throws(ClientError) {
    if !state.unsyncedBoot.isEmpty { state.unsyncedBoot = Self.boot }
    if !context.prestartTasks.isEmpty { state.lastBoot = Self.boot }
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    if !context.prestartTasks.isEmpty, state.lastBoot.isEmpty {
      state.lastBoot = Self.boot
      context.hookStateChanged()
    }
    if !context.prestartTasks.contains(task.name) { beginSync(in: context) }
  }

  func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if context.machine.members[task.name]?.machine.isDead == true { beginSync(in: context) }
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) { detach() }

  func detach() {
    syncing?.cancel()
    syncing = nil
  }

  private func beginSync(in context: isolated any HookContext) {
    guard state.unsyncedBoot == Self.boot, syncing == nil else { return }
    let volumes: [String] = state.volumes
    let directory: AllocationDirectory = context.directory
    syncing = Task { [disk, hook = HookReference(self, in: context)] in
      // Most short allocations end before this, and cost no sync.
      guard await sleep(for: .milliseconds(500)), await disk.flush(directory, volumes: volumes) else { return }
      await hook { hook, context in
        if Task.isCancelled { return }
        hook.state.unsyncedBoot = ""
        context.hookStateChanged()
      }
    }
  }

  /// Runs the prestart tasks again whose work may be lost. They may also run because a user has restarted all tasks.
  private func waitForPrestartTasks(in context: isolated any HookContext) async throws(HookFailure) {
    for name in context.prestartTasks {
      guard let machine = context.machine.members[name]?.machine, machine.isDead else { continue }

      // A prestart task that ended under an agent which recorded no boot ran before this task did.
      let results: TaskResults = context.results(of: name)
      let lastBoot: String = results.lastBoot.isEmpty ? state.lastBoot : results.lastBoot
      guard results.hasLostFiles || Self.isEarlier(lastBoot) else { continue }

      guard machine.tracker.policy.attempts > 0 || context.plan.job.isLongRunning else {
        throw .setup(
          "the host has restarted since prestart task \"\(name)\" ran, and its restart block allows no other run")
      }
      context.handle(.restart(tasks: [name], all: true, reason: "The host has restarted since this task ran"))
    }
    while true {
      let mark: Signal.Mark = taskChanges.mark
      if context.prestartTasks.allSatisfy({ context.machine.members[$0]?.machine.isDead == true }) { return }
      guard await taskChanges.wait(after: mark) else { throw .setup("the set-up was cancelled") }
    }
  }
}

/// Tells a `FileSyncHook` the volumes of a prestart task, once all other hooks have added theirs.
final class SyncedVolumesHook: TaskHook {
  static let name: String = "synced_volumes"

  private let files: FileSyncHook
  private let namedVolumes: String

  init(_ files: FileSyncHook, namedVolumes: String) { (self.files, self.namedVolumes) = (files, namedVolumes) }

  func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) throws(ClientError) {
    guard context.prestartTasks.contains(task.name) else { return }
    files.state.volumes = start.writablePaths(driver: task.spec.driver, namedVolumes: namedVolumes)
  }
}

extension HookContext {
  /// Those without `sidecar`.
  fileprivate var prestartTasks: [String] { machine.order.filter { machine.members[$0]?.stage == .prestart } }
}
