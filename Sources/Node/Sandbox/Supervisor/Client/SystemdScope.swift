internal import Isolation
public import Linux

/// A transient systemd scope whose control group is delegated to a supervisor (systemd's CGROUP_DELEGATION document).
public enum SystemdScope {
  /// SIGURG. systemd sends a scope's stop signal to all of its processes at once, so it has to be one that programs ignore.
  static let stopSignal: Int32 = 23
  /// What must outlast the tasks at a shutdown, also if no agent runs.
  private static let neededTargets: String = "network.target remote-fs.target nss-lookup.target nss-user-lookup.target"

  /// Whether systemd is stopping all units, as for a reboot. Blocks.
  public static var isHostShuttingDown: Bool {
    guard let program else { return false }
    let request: SpawnRequest = .init(
      path: Files.parent(of: program) + "/systemctl", arguments: ["systemctl", "is-system-running"], environment: [])
    return (try? request.run(timeout: .seconds(10)))?.output == Array("stopping\n".utf8)
  }

  /// Sets `MemoryLow` of a unit until the next boot. systemd would overwrite a value in the unit's cgroup. Blocks.
  public static func protect(_ bytes: UInt64, ofUnit unit: String) throws(SystemError) {
    guard let program else { throw SystemError("find systemctl for", unit, .noSuchFile) }

    let arguments = ["systemctl", "set-property", "--runtime", "--", unit, "MemoryLow=\(bytes)"]
    let request = SpawnRequest(path: Files.parent(of: program) + "/systemctl", arguments: arguments, environment: [])
    guard try request.run(timeout: .seconds(10)).status.exitCode == 0 else {
      throw SystemError("run", arguments.joined(separator: " "), .invalidArgument, advice: "see systemd's journal")
    }
  }

  /// The path of `systemd-run`; nil unless systemd is this host's init.
  static var program: String? {
    guard Files.exists("/run/systemd/system"), (try? Files.readText("/proc/1/comm")) == "systemd\n" else { return nil }
    return ["/usr/bin/systemd-run", "/bin/systemd-run"].first(where: Files.exists)
  }

  /// The control group that the scope `name` has in `slice`; nil on a host without systemd.
  public static func cgroupOnThisHost(name: String, slice: String) -> String? {
    guard program != nil, let first = try? TrackingHierarchy.all(ofProcess: "1").first else { return nil }
    return cgroup(name: name, slice: slice, groupOfInit: first.group)
  }

  /// A dash in a slice's name stands for a level: `a-b.slice` lies in `a.slice` (systemd.slice(5)). In a container
  /// without a cgroup namespace, systemd's tree begins below the hierarchy's root.
  static func cgroup(name: String, slice: String, groupOfInit: String) -> String {
    let words = slice.dropLast(".slice".count).split(separator: "-")
    let slices: [String] = words.indices.map { words[...$0].joined(separator: "-") + ".slice" }
    let root: [String] = groupOfInit.pathSegments.map(String.init).filter { $0 != "init.scope" }
    return (root + slices + [name + ".scope"]).joined(separator: "/")
  }

  /// The command that starts the scope at `cgroup` and becomes the program that follows it. Empty where none is needed: for
  /// another kind of group, and for a scope that the tasks of a killed supervisor keep alive.
  static func commandPrefix(for cgroup: String) -> [String] {
    guard CgroupPath.isScope(cgroup), let program, let own = try? TrackingHierarchy.all().first,
      !Files.exists("\(own.mount)/\(cgroup)")
    else { return [] }
    return [program] + arguments(for: cgroup, groupOfAgent: own.group)
  }

  static func arguments(for cgroup: String, groupOfAgent: String) -> [String] {
    let names = cgroup.pathSegments
    let slice: Substring = names.dropLast().last.flatMap { $0.hasSuffix(".slice") ? $0 : nil } ?? "-.slice"
    // At shutdown the agent stops first, so that it can drain the node and stop the tasks.
    let agent: [String] = groupOfAgent.pathSegments.suffix(1).filter { $0.hasSuffix(".service") }.map { "Before=\($0)" }
    let properties: [String] =
      ["Delegate=yes", "TasksMax=infinity", "After=\(neededTargets)", "KillSignal=\(stopSignal)"] + agent
    return ["--scope", "--quiet", "--collect", "--unit=\(names.last ?? "")", "--slice=\(slice)"]
      + ["--description=Serai supervisor and tasks"] + properties.map { "--property=" + $0 } + ["--"]
  }
}
