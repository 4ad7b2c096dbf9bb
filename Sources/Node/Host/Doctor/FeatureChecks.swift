internal import Glibc
internal import Isolation
internal import Linux

/// What only newer kernels have, and what is weaker without it. Each is tried, because distributions port features back.
enum FeatureChecks {
  static func landlock(version: Int32?) -> Finding {
    let fix: String = "use Linux 6.12 or later, with landlock in the kernel argument lsm="
    guard let version, version >= 2 else {
      let message: String =
        "no Landlock 2 (Linux 5.19): exec and java tasks lack a second isolation boundary around their root, and on the host's network "
        + "they can reach its abstract Unix sockets"
      return Finding(.warning, "landlock", message, fix: fix)
    }
    if version >= 6 { return .ok("landlock", "Landlock \(version)") }
    let message: String =
      "Landlock \(version) has no scopes: exec and java tasks on the host's network can reach its abstract Unix sockets"
    return Finding(.note, "landlock", message, fix: fix)
  }

  /// Needs root.
  static func others() -> Finding {
    let lacks: [(Bool, String)] = [
      (!MountTree.hasMountSetattr, "mount_setattr (5.12): tasks start more slowly"),
      (lacksCgroupFile("cgroup.kill"), "cgroup.kill (5.14): processes are frozen and killed one by one"),
      (lacksCgroupFile("memory.peak"), "memory.peak (5.19): no peak memory in statistics and events"),
      (
        lacksCgroupFile("memory.swap.max"), "swap accounting (swapaccount=1): swap does not count against memory limits"
      ),
      (!hasTemporaryFiles(["noswap"]), "tmpfs without swap (6.4): secrets can be swapped out"),
      (!tellsExitStatus, "PIDFD_INFO_EXIT (6.15): a task whose init or keeper was killed may have no exit status"),
    ]
    return others(lacking: lacks.filter(\.0).map(\.1))
  }

  static func others(lacking: [String]) -> Finding {
    if lacking.isEmpty { return .ok("features", "the kernel has all optional features") }
    return Finding(
      .note, "features", (["the kernel lacks:"] + lacking).joined(separator: "\n"),
      fix: "none is needed; a newer kernel has them")
  }

  /// Whether the in-task init, which is a file in memory, can be executed.
  static func memoryFiles() -> Finding? {
    do throws(SystemError) {
      _ = try FileDescriptor.inTaskInit()
      return nil
    } catch {
      return Finding(.fault, "features", "no task can start: \(error)", fix: "set vm.memfd_noexec to 0 or 1")
    }
  }

  /// Only groups below the root of cgroup v2 have such files.
  private static func lacksCgroupFile(_ name: String) -> Bool {
    guard case .v2(let mount) = try? CgroupLayout.ofThisHost(),
      let group = names(in: mount).first(where: { Files.exists("\(mount)/\($0)/memory.current") })
    else { return false }
    return !Files.exists("\(mount)/\(group)/\(name)")
  }

  private static func hasTemporaryFiles(_ flags: [String]) -> Bool {
    (try? DetachedMount.create(type: "tmpfs", options: flags.map { ($0, nil) }, attributes: [])) != nil
  }

  /// Asks for the status of a child that has been waited for.
  private static var tellsExitStatus: Bool {
    guard let child = try? SpawnRequest(path: "/bin/true", arguments: ["true"], environment: []).start() else {
      return true
    }
    let handle: ProcessHandle? = try? ProcessHandle.open(pid: child)
    while waitpid(child, nil, 0) < 0, errno == EINTR {}
    return (try? handle?.statusOfStranger()) != nil
  }
}
