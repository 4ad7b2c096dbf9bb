import Linux

/// The files in which the host's lxcfs tells each reader the limits and the use of its own cgroup.
public enum LXCFS {
  /// They have the same paths below lxcfs's mount point as in a task.
  static let paths: [String] =
    ["cpuinfo", "diskstats", "loadavg", "meminfo", "stat", "swaps", "uptime"].map { "/proc/" + $0 }
    + ["/sys/devices/system/cpu/online"]

  /// Why the lxcfs at this mount point cannot be used; nil if it can. Blocks.
  public static func problem(at directory: String) -> String? {
    do throws(SystemError) {
      // Opening asks the daemon, which may have died and left its mount.
      for path in paths { _ = try FileDescriptor.open(directory + path) }
      return nil
    } catch {
      return "\(error)"
    }
  }
}

extension Plan {
  /// They come before the job's own mounts, which may cover the same files.
  static func lxcfsSteps(of sandbox: Sandbox) -> [Step] {
    guard let directory = sandbox.lxcfsDirectory else { return [] }
    return LXCFS.paths.map { .mount(.bind(directory + $0, at: $0, readOnly: true)) }
  }
}
