extension Resources {
  /// Whether a change of CPU or memory is to keep the task's process.
  public var resizesInPlace: Bool { resize == "in_place" }
}

extension Job {
  /// Whether it sets `overlap`, `required` or `resize`.
  public var usesReplacementOptions: Bool {
    taskGroups.contains { group in
      group.migrate?.overlap != nil || group.ephemeralDisk?.required != nil
        || group.tasks.contains { $0.resources?.resize != nil }
    }
  }

  /// Whether an instance of a group may run on two nodes while it is replaced.
  public func allowsOverlap(in group: TaskGroup) -> Bool {
    guard type == .service, group.ephemeralDisk?.migrate != true, !requiresDisks(of: group),
      !group.hasSingleWriterVolume
    else { return false }
    return group.migrate?.overlap ?? (rollingUpdate(of: group)?.canary ?? 0 > 0)
  }
}

extension TaskGroup {
  private static let singleWriterModes: Set<String> = [
    "single-node-writer", "single-node-single-writer", "single-node-multi-writer", "multi-node-single-writer",
  ]

  /// Whether it writes to a volume that no task on another node may write to at the same time.
  fileprivate var hasSingleWriterVolume: Bool {
    volumes.values.contains { !$0.readOnly && Self.singleWriterModes.contains($0.accessMode) }
  }
}
