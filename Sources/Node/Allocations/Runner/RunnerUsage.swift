internal import Codec
internal import Devices
internal import DriverManagement
internal import Drivers
internal import Lifecycle
internal import Log
package import Model
package import Workload

/// What an allocation uses.
extension AllocationRunner {
  /// What the allocation's running tasks use; all zero for those that do not run.
  package func usage(task: String?, coreMHz: Int) async throws(ClientError) -> AllocResourceUsage {
    var result = AllocResourceUsage()
    result.timestamp = Moment.now.wall.nanoseconds
    var sum = UsageSum()
    let holdsDevices = machine.order.contains { !plan.devices(of: $0).isEmpty }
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
        usage.resourceUsage?.deviceStats = NodeDevices.statistics(deviceStatistics, of: plan.devices(of: name))
        result.tasks[name] = usage
        if let usage = usage.resourceUsage { sum.add(usage) }
      } catch {
        // The task may end between the look and the question; it then uses nothing.
        log.debug("ask for a task's usage, ignoring", ["task": name, "error": error.message])
      }
    }
    result.resourceUsage = sum.total
    return result
  }

  /// The latest result of each running check.
  package var checkResults: [CheckResult] { results.checks }

  package var taskOrder: [String] { machine.order }

  /// The counters of the running tasks, by name.
  package func currentSamples() async -> [String: UsageSample] {
    var found: [String: UsageSample] = [:]
    for (name, handle) in handles where machine.members[name]?.machine.isRunning == true {
      // A task that ends just now has no counters, and is left out.
      guard let statistics = try? await driver(of: name)?.stats(handle) else { continue }
      found[name] = UsageSample(id: handle.id, at: Moment.now.steady, statistics: statistics)
    }
    return found
  }
}
