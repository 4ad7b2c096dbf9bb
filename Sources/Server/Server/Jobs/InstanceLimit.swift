internal import Model

extension Job {
  /// How the job exceeds the number of instances that one job may have (`job_max_count`); empty when it does not.
  func instanceProblems(limit: Int) -> [String] {
    var problems: [String] = []
    let count: Int = taskGroups.instanceCount
    if count > limit {
      problems.append("job: \(count) instances are more than the \(limit) that one job may have (job_max_count)")
    }
    // The canaries of a system job are a percentage of its nodes.
    let canaries: Int = type == .system ? 0 : saturatingSum(taskGroups.map { $0.update?.canary ?? 0 })
    if canaries > limit {
      problems.append(
        "job: \(canaries) canaries are more than the \(limit) instances that one job may have (job_max_count)")
    }
    return problems
  }
}

extension [TaskGroup] {
  /// The sum of the counts, at most `Int.max`.
  var instanceCount: Int { saturatingSum(map { $0.count ?? 1 }) }
}

/// Negative numbers count as 0; validation refuses them.
private func saturatingSum(_ numbers: [Int]) -> Int {
  numbers.reduce(0) { sum, number in sum + min(max(number, 0), Int.max - sum) }
}
