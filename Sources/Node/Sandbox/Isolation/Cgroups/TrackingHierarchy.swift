public import Linux

/// A hierarchy by which systemd knows the processes of a unit, and kills them when it stops the unit: `name=systemd` on
/// cgroup v1, cgroup2 on v2, both in the hybrid layout.
public struct TrackingHierarchy: Sendable, Equatable {
  /// The mount point.
  public let mount: String
  /// The group of the process that was asked about, without a leading slash.
  public let group: String
  /// Whether it is of cgroup v2, the only kind that takes BPF programs.
  public let isUnified: Bool

  /// - Parameter groups: the text of /proc/<pid>/cgroup.
  public static func all(in mounts: [Proc.MountInfo], groups: String) -> [TrackingHierarchy] {
    groups.split(separator: "\n").compactMap { line in
      let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard fields.count == 3 else { return nil }
      let mount: Proc.MountInfo? = mounts.first { mount in
        fields[1].isEmpty
          ? mount.type == "cgroup2" : fields[1] == "name=systemd" && mount.superOptions.contains("name=systemd")
      }
      return mount.map {
        TrackingHierarchy(mount: $0.target, group: String(fields[2].dropFirst()), isUnified: fields[1].isEmpty)
      }
    }
  }

  /// Those of this host, with the groups of a process: a number, or `self`.
  public static func all(ofProcess process: String = "self") throws(SystemError) -> [TrackingHierarchy] {
    all(in: try Proc.mounts(), groups: try Files.readText("/proc/\(process)/cgroup"))
  }

  /// Whether the process is in the group at `path`, or below it.
  public func isInside(_ path: String) -> Bool { group == path || group.hasPrefix(path + "/") }

  /// Returns those of the processes that are not in the group at `path`, or below it.
  public func outsiders(among processes: [Int32], of path: String) throws(SystemError) -> [Int32] {
    let mounts = try Proc.mounts()

    return processes.filter { process in
      // A process that has ended has no file.
      let groups = (try? Files.readText("/proc/\(process)/cgroup")) ?? ""
      return Self.all(in: mounts, groups: groups).contains { $0.mount == mount && !$0.isInside(path) }
    }
  }

  /// Moves processes into an existing group. 0 is the caller, and one that has ended is skipped.
  public func move(_ processes: [Int32], to path: String) throws(SystemError) {
    for process in processes {
      do {
        try Files.writeControl("\(mount)/\(path)/cgroup.procs", "\(process)")
      } catch {
        guard error.errno == .noSuchProcess else { throw error }
      }
    }
  }
}
