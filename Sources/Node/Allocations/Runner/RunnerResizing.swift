internal import Codec
internal import Drivers
internal import Lifecycle
internal import Model
internal import Workload

/// Keeps the limits of running tasks equal to what the allocation holds. A task's handle says what it has, so the next agent
/// finishes a resize that this one did not.
extension AllocationRunner {
  func followSize(of name: String) {
    guard outdatedHandle(of: name) != nil, !hasRefusedResize(name) else { return }
    enqueue(for: name) { await $0.resize(name) }
  }

  /// A task whose handle names no size has what its allocation held when it started.
  func noteSize(of name: String) {
    guard handles[name]?.size == nil, let task = task(name) else { return }
    handles[name]?.size = TaskSize(plan.limits(of: task))
  }

  /// Whether a task runs on with limits that could not be changed. The servers then replace the allocation within their
  /// disruption budget, where restarts would take all instances down at once.
  var refusesResize: Bool { refusedSizes.keys.contains(where: hasRefusedResize) }

  private func hasRefusedResize(_ name: String) -> Bool {
    guard let refused = refusedSizes[name], let task = task(name) else { return false }
    return refused.attempt == handles[name]?.id && refused.size == TaskSize(plan.limits(of: task))
  }

  private func outdatedHandle(of name: String) -> TaskHandle? {
    guard !isDestroyed, machine.members[name]?.machine.phase == .running, let task = task(name),
      let handle = handles[name], let size = handle.size
    else { return nil }
    return size == TaskSize(plan.limits(of: task)) ? nil : handle
  }

  private func resize(_ name: String) async {
    guard let handle = outdatedHandle(of: name), !hasRefusedResize(name), let task = hookTask(name),
      let attempt = machine.members[name]?.machine.attempt
    else { return }

    var request: TaskStart = startRequest(of: task.spec, environment(of: task, templates: true), attempt: attempt)
    request.isStrict = plan.namespace.isStrict
    let size: TaskSize = .init(request.resources)
    do throws(DriverError) {
      var resized: TaskHandle = try await task.driver.resize(handle, to: request)
      await context.memory.taskChanged(handle.id)
      guard isStillOurs(name, handle) else { return }

      resized.size = size
      handles[name] = resized
      report(.resize("Resized", "Resized in place to \(size)"), of: name)
    } catch {
      guard isStillOurs(name, handle) else { return }

      refusedSizes[name] = (handle.id, size)
      report(.resize("Resize Failed", "Must be replaced to get \(size): \(error.message)"), of: name)
    }

    // The servers may have sent another size meanwhile.
    followSize(of: name)
  }
}

extension TaskEvent {
  fileprivate static func resize(_ type: TaskEventType, _ text: String) -> TaskEvent {
    TaskEvent(type, time: Moment.now.wall.nanoseconds, message: text, details: ["message": text])
  }
}
