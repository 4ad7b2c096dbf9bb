internal import Codec
internal import Drivers
internal import Isolation
internal import Lifecycle
internal import Log
internal import Model
internal import Workload

/// Events for processes that the kernel killed for want of memory while their task went on.
extension AllocationRunner {
  private static let countKey: String = "oom_kills"

  /// - Parameter count: how many processes the attempt has lost since it started.
  package func lostProcess(of attempt: String, count: UInt64) {
    guard !isDestroyed, let (name, handle) = handles.first(where: { $0.value.id == attempt }),
      let state = machine.members[name]?.machine.state
    else { return }
    let earlier: TaskEvent? = state.events.last {
      $0.type == .processOutOfMemory && $0.time >= state.startedAt.nanoseconds
    }
    guard count > earlier?.details[Self.countKey].flatMap({ UInt64($0) }) ?? 0 else { return }
    // A task that keeps losing workers must not push all its other events out.
    if earlier != nil, state.events.last == earlier { machine.members[name]?.machine.state.events.removeLast() }
    // The count includes kills for a limit above the task's own, which a higher `memory` would not prevent.
    let remedy = "raise resources.memory, unless the host or its slice was short of memory"
    let advice = handle.memoryBytes > 0 ? ". The task's limit is \(handle.memoryBytes >> 20) MiB: \(remedy)" : ""
    let text: String =
      "OOM Killed: the kernel killed \(count == 1 ? "a process" : "\(count) processes") of the task for want of memory, "
      + "but not the task itself\(advice)"
    log.warn("a process of a task was killed for want of memory", ["task": name, "count": String(count)])
    let details: [String: String] = ["message": text, Self.countKey: String(count)]
    report(TaskEvent(.processOutOfMemory, time: Moment.now.wall.nanoseconds, message: text, details: details), of: name)
  }

  /// Reports what a task lost while no agent ran.
  func catchUpOnLostProcesses(of name: String) {
    guard let handle = handles[name], let driver = driver(of: name), !driver.capabilities.isExternal else { return }
    Task { if let usage = try? await driver.stats(handle) { lostProcess(of: handle.id, count: usage.oomKills) } }
  }
}
