internal import Codec
internal import Devices
internal import DriverManagement
internal import Drivers
internal import Lifecycle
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
      // Callers that come together share a measurement: a rate over a few milliseconds would be noise.
      let maximumAge = Nanoseconds.milliseconds(250).count
      guard let measured = await measure(name, after: samples[name], maximumAge: maximumAge, coreMHz: coreMHz) else {
        continue
      }
      samples[name] = measured

      var rates = measured.rates
      rates.deviceStats = NodeDevices.statistics(deviceStatistics, of: plan.devices(of: name))
      sum.add(rates)

      var usage = TaskResourceUsage()
      usage.timestamp = result.timestamp
      usage.resourceUsage = rates
      result.tasks[name] = usage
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
