// A default that changes must not change what a stored job version does. So each version records the edition of the rules under
// which it was admitted, and code that has a new default asks `hasSafeDefaults`.
//
// Only the servers' admission sets the edition. A job that repeats a stored version keeps that version's edition, so an unchanged
// `job run` makes no version, and a revert behaves as its target did. Launches, scaling and stops copy it with the rest of the job.

extension Job {
  /// The edition that new versions get. It needs log format 7.
  public static let newestEdition: Int = 1

  /// Whether the version was admitted under edition 1 or later: its templates wait for missing keys, its instances wait for their
  /// data, and it asks the registry for every tag.
  public var hasSafeDefaults: Bool { edition >= 1 }

  /// The job as edition 0 stores it.
  public var inFirstEdition: Job {
    var job = self
    job.edition = 0
    job.taskGroups = taskGroups.map(\.withoutOptOuts)
    return job
  }

  /// Whether it has a field that servers must read log format 7 to keep.
  public var needsFormat7: Bool {
    edition > 0 || taskGroups.contains { $0.hasPrivateServices || $0.tasks.contains(where: \.survivesOOMKills) }
  }
}

extension TaskGroup {
  /// The group without the options that only ask for the behaviour of edition 0. Each such option must be cleared here.
  public var withoutOptOuts: TaskGroup {
    var group = self
    for task in tasks.indices {
      for template in tasks[task].templates.indices { group.tasks[task].templates[template].printsMissingKeys = false }
    }
    for name in volumes.keys { group.volumes[name]?.isInterchangeable = false }
    return group
  }
}

extension Bool {
  /// How an opt-out stands in a field list, so that the diff of a job that does not use it does not name it.
  var absentIfFalse: Bool? {
    get { self ? true : nil }
    set { self = newValue ?? false }
  }
}
