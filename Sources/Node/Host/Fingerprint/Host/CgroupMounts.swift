internal import Linux

/// Where the kernel's control groups are mounted.
struct CgroupMounts: Equatable, Sendable {
  enum Layout: String, Sendable {
    /// Everything on the unified hierarchy.
    case unified = "v2"
    /// Controllers on v1 hierarchies, with or without a unified one beside them.
    case legacy = "v1"
    /// No control groups are mounted.
    case none = ""
  }

  var layout = Layout.none
  /// The directory under which the hierarchies are, /sys/fs/cgroup as a rule; "" when there is none.
  var mountPoint = ""

  /// A unified hierarchy counts only where no v1 hierarchy has a controller: a controller that
  /// is bound to v1 is not available on the unified side.
  init(_ mounts: [Proc.MountInfo]) {
    let unified: String? = mounts.first { $0.type == "cgroup2" }?.target
    let legacy: String? = mounts.first { $0.type == "cgroup" && !$0.superOptions.contains { $0.hasPrefix("name=") } }?
      .target
    if let legacy {
      layout = .legacy
      mountPoint = legacy.lastIndex(of: "/").map { String(legacy[..<$0]) } ?? legacy
    } else if let unified {
      layout = .unified
      mountPoint = unified
    }
  }

}
