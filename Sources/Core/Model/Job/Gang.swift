extension Job {
  /// Whether it is placed as a whole or not at all.
  public var isAllAtOnce: Bool { allAtOnce == true || gang == true }

  /// How many allocations its groups have together; nil if that is too many for a gang.
  public var gangSize: Int? {
    let size: Int = taskGroups.reduce(0) { $0 + min(max($1.count ?? 1, 0), JobLimits.largestGang + 1) }
    return size <= JobLimits.largestGang ? size : nil
  }

  /// The group whose result is the gang's.
  public var leaderGroup: TaskGroup? { gang == true ? taskGroups.first { $0.leader == true } : nil }

  /// A gang's members are numbered through its groups: the leader first, then the others in their order.
  public func rank(ofGroup name: String, index: Int) -> Int {
    let groups: [TaskGroup] = taskGroups.filter { $0.leader == true } + taskGroups.filter { $0.leader != true }
    return groups.prefix { $0.name != name }.reduce(index) { $0 &+ ($1.count ?? 1) }
  }
}
