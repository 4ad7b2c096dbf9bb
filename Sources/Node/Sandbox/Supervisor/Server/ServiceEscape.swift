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
  /// tasks that an earlier supervisor left in the unit.
  static func leaveUnit(for cgroup: String, cgroups: any CgroupDriver) throws(SystemError) {
    for hierarchy in try TrackingHierarchy.all() where !hierarchy.group.isEmpty && !hierarchy.isInside(cgroup) {
      try Files.makeDirectories("\(hierarchy.mount)/\(cgroup)/supervisor")
      try hierarchy.move([0] + (try cgroups.processes(cgroup + "/task")), to: cgroup + "/supervisor")
    }
  }

  /// Leaves and removes the groups that `leaveUnit` made.
  static func removeGroups(_ cgroup: String) throws(SystemError) {
    for hierarchy in try TrackingHierarchy.all() where hierarchy.isInside(cgroup) {
      try hierarchy.move([0], to: "")
      for group in [cgroup + "/supervisor", cgroup] { try Files.removeDirectory("\(hierarchy.mount)/\(group)") }
    }
  }
}
