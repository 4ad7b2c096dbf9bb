internal import Codec
internal import Devices
internal import Drivers
internal import Isolation
internal import Log
internal import Model

/// What an allocation uses.
extension AllocationRunner {
  /// What the allocation's running tasks use; all zero for those that do not run.
  func usage(task: String?, coreMHz: Int) async throws(ClientError) -> AllocResourceUsage {
    var result = AllocResourceUsage()
    result.timestamp = Moment.now.wall.nanoseconds
    var sum = UsageSum()
    let holdsDevices = machine.order.contains { !heldDevices(of: $0).isEmpty }
    let deviceStatistics = holdsDevices ? await context.devices.statistics() : []
    for name in try taskNames(task) {
      guard let handle = handles[name], let driver = driver(of: name),
        machine.members[name]?.machine.isRunning == true
      else { continue }
      do throws(DriverError) {
        let statistics = try await driver.stats(handle)
        let sample = UsageSample(id: handle.id, at: Moment.now.steady, statistics: statistics)
        let before = samples[name].flatMap { $0.id == handle.id ? $0 : nil }
        samples[name] = sample
        var usage = TaskResourceUsage()
        usage.timestamp = Moment.now.wall.nanoseconds
        usage.resourceUsage = sample.usage(since: before, startedAt: handle.startedAt, coreMHz: coreMHz)
        usage.resourceUsage?.deviceStats = NodeDevices.statistics(deviceStatistics, of: heldDevices(of: name))
        result.tasks[name] = usage
        if let usage = usage.resourceUsage { sum.add(usage) }
      } catch {
        // The task may end between the look and the question; it then uses nothing.
        log.debug("ask for a task's usage, ignoring", (key: "task", value: name), (key: "error", value: error.message))
      }
    }
    result.resourceUsage = sum.total
    return result
  }

  /// Whether a task's log may still grow.
  func mayStillWrite(task: String) -> Bool { machine.members[task].map { !$0.machine.isDead } ?? false }
  var taskOrder: [String] { machine.order }
}
