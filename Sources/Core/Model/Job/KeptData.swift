// From edition 1 on, an instance waits for its data rather than starting without it. A sticky or migrating disk is `required`
// unless the job says `required = false`, and a host volume that is written to is claimed unless it is `interchangeable`.

extension Job {
  /// Whether the instances of a group wait for their disks instead of starting empty.
  public func requiresDisks(of group: TaskGroup) -> Bool {
    group.ephemeralDisk?.required ?? (hasSafeDefaults && group.keepsData)
  }

  /// The same by the group's name. False if this version lacks the group.
  public func requiresDisks(ofGroup name: String) -> Bool { group(named: name).map(requiresDisks) ?? false }

  /// Whether a group's disks are kept while the job is stopped or their instances are scaled away. A launch is never started again.
  public func keepsIdleDisks(ofGroup name: String) -> Bool {
    hasSafeDefaults && parentID?.isEmpty != false && requiresDisks(ofGroup: name)
  }

  /// The host volumes that this version's edition ties a group's instances to. Edition 0 claims only `sticky` dynamic volumes.
  public func claimedVolumes(of group: TaskGroup) -> [VolumeRequest] {
    hasSafeDefaults && !runsOnEveryNode ? group.claimableVolumes : []
  }

  /// Refuses a canary in a group whose disks a new version requires by default. Validation refuses `required = true` itself.
  public var canaryDiskProblems: [String] {
    guard type == .service else { return [] }

    return taskGroups.filter { $0.requiresDisksByDefault && rollingUpdate(of: $0)?.canary ?? 0 > 0 }.map { group in
      "group \"\(group.name)\": a canary starts with an empty disk, and its promotion would give up the sticky disk. "
        + "Remove canary, or if the data may go, set required = false in ephemeral_disk"
    }
  }

  /// Names the groups that wait for their disks in a new version, although the job does not say so.
  public var diskWaitNotes: [String] {
    taskGroups.filter(\.requiresDisksByDefault).map { group in
      "group \"\(group.name)\": an instance waits for its disk if that cannot move, as when its node is down, and a "
        + "stopped job keeps it until purged. In ephemeral_disk, required = true confirms that, and required = false "
        + "lets it start empty, as in Nomad"
    }
  }
}

extension TaskGroup {
  /// Whether it has a sticky or migrating disk, and leaves `required` open.
  public var requiresDisksByDefault: Bool { keepsData && ephemeralDisk?.required == nil }

  /// The host volumes that are `sticky`, or written to and not `interchangeable`, in the order of their names.
  public var claimableVolumes: [VolumeRequest] {
    volumes.sorted { $0.key < $1.key }.filter { name, request in
      guard request.type != "csi", !request.isInterchangeable else { return false }
      return request.sticky || !request.onlyReads && !mountsOnlyForReading(name)
    }.map(\.value)
  }

  /// False without any mount, because a task that is not isolated uses the host's path.
  private func mountsOnlyForReading(_ volume: String) -> Bool {
    let mounts = tasks.flatMap(\.volumeMounts).filter { $0.volume == volume }
    return !mounts.isEmpty && mounts.allSatisfy { $0.readOnly == true }
  }
}

extension Node {
  /// The attribute that has the type of a host volume's file system, if that is a network file system.
  public static func networkAttribute(ofVolume name: String) -> String { "unique.host_volume.\(name).network_fs" }

  /// The attribute that tells two copies of a `mkdir` volume apart: the leader's time, in nanoseconds, when the node got its
  /// copy, or an operator chose it.
  public static func sinceAttribute(ofVolume name: String) -> String { "unique.host_volume.\(name).since" }
}
