internal import Codec
internal import Model
internal import Runner

extension Client {
  /// What allocations use over the next second. The samples are its own, so other readers cannot shorten that time.
  func measure(_ request: AllocationUsageRequest) async throws -> AllocationUsageResponse {
    var earlier: [Identifier: [String: UsageSample]] = [:]
    for id in request.allocations { earlier[id] = await runners[id]?.currentSamples() }
    try await Task.sleep(for: .seconds(1))
    var response: AllocationUsageResponse = AllocationUsageResponse()
    for (id, before) in earlier {
      let tasks: [ResourceUsage] = (await runners[id]?.currentSamples() ?? [:]).compactMap { task, sample in
        before[task]?.id == sample.id ? sample.usage(since: before[task], startedAt: .zeroValue, coreMHz: coreMHz) : nil
      }
      if tasks.isEmpty { continue }
      var usage: AllocationUsage = AllocationUsage()
      usage.id = id
      for task in tasks {
        usage.cpuPercent += task.cpuStats?.percent ?? 0
        usage.cpuMHz += task.cpuStats?.totalTicks ?? 0
        usage.memoryBytes += Double(task.memoryStats?.usage ?? 0)
      }
      response.usage.append(usage)
    }
    return response
  }
}
