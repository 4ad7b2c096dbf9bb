internal import Isolation
internal import Linux

/// Takes the supervisor out of the systemd unit of the agent that started it, so that stopping that unit kills no task.
enum ServiceEscape {
  /// Enters the supervisor's group inside an existing scope. On cgroup v2 no process may stay in the scope's own group, so
  /// this comes before the supervisor forks.
  static func enterScope(_ scope: String) throws(SystemError) {
    for hierarchy in try TrackingHierarchy.all() {
      let unit = try FileDescriptor.open(
        "\(hierarchy.mount)/\(scope)", [.readOnly, .directory], advice: "systemd must have started this scope")
      _ = try unit.ensureDirectory("supervisor")
      try hierarchy.move([0], to: scope + "/supervisor")
    }
  }

  /// On cgroup v1 the controllers' hierarchies are not those that systemd looks at. Moves this process there too, with the
  /// tasks that an earlier supervisor left in the unit. The v2 hierarchy gets the group on a host without systemd too, for
  /// `AgentPorts`.
  static func leaveUnit(for cgroup: String, cgroups: any CgroupDriver) throws(SystemError) {
    for hierarchy in try TrackingHierarchy.all() where !hierarchy.isInside(cgroup) {
      guard hierarchy.isUnified || !hierarchy.group.isEmpty else { continue }

      // A task with `LowPorts` has a group of its own there, which it must keep.
      let tasks = try hierarchy.outsiders(among: try cgroups.processes(cgroup + "/task"), of: cgroup)
      try Files.makeDirectories("\(hierarchy.mount)/\(cgroup)/supervisor")
      try hierarchy.move([0] + tasks, to: cgroup + "/supervisor")
    }
  }

  /// Leaves and removes the groups that `leaveUnit` made.
  static func removeGroups(_ cgroup: String) throws(SystemError) {
    for hierarchy in try TrackingHierarchy.all() where hierarchy.isInside(cgroup) {
      try hierarchy.move([0], to: "")
      for group in [cgroup + "/task", cgroup + "/supervisor", cgroup] {
        try Files.removeDirectory("\(hierarchy.mount)/\(group)")
      }
    }
  }
}
