/// Promise 7: a GPU and a single-writer volume have one user at a time. A node knows what it runs, so no fault excuses this.
extension ClusterHistory {
  var exclusiveUse: [Violation] {
    let users: [Run] = runs.filter { !$0.start.devices.isEmpty || group(of: $0).volume != .unused }
    let conflicts: [Violation] = users.enumerated().flatMap { position, new in
      users[..<position].compactMap { conflict(of: $0, and: new) }
    }
    return conflicts + runs.compactMap(wrongDevices)
  }

  private func conflict(of old: Run, and new: Run) -> Violation? {
    let time: Milliseconds = new.start.time
    guard old.start.node == new.start.node, old.endedAt > time else { return nil }

    if let device = new.start.devices.first(where: old.start.devices.contains) {
      return Violation(.deviceShared, at: time, "\(new) gets \(device), which \(old) still uses")
    }
    guard group(of: old).volume.excludes(group(of: new).volume) else { return nil }
    return Violation(.secondWriter, at: time, "\(new) and \(old) write to a single-writer volume")
  }

  private func wrongDevices(_ run: Run) -> Violation? {
    let wanted: Int = group(of: run).gpus
    guard Set(run.start.devices).count != wanted else { return nil }
    return Violation(
      .constraintBroken, at: run.start.time, "\(run) wants \(wanted) GPUs, and gets \(run.start.devices)")
  }
}
