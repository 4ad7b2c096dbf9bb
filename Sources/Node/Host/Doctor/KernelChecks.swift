internal import ClientConfig
internal import Drivers
internal import Glibc
internal import Isolation
internal import Linux

/// What isolation needs of the kernel. Where it can be, a feature is tried and not deduced from a version.
enum KernelChecks {
  static func version(_ release: String) -> Finding {
    let numbers: [Int] = release.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }
    guard numbers.count == 2 else {
      return Finding(.fault, "kernel", "cannot read the kernel's version", fix: "mount /proc")
    }
    if numbers.lexicographicallyPrecedes([5, 10]) {
      return Finding(.fault, "kernel", "Linux \(release) is too old", fix: "upgrade to Linux 5.10 or later")
    }
    return .ok("kernel", "Linux \(release)")
  }

  static func cgroups() -> [Finding] {
    switch try? CgroupLayout.ofThisHost() {
    case .v2(let mount): return controllers(unifiedControllers(mount), version: 2, mounts: [mount])
    case .v1(let mounts): return controllers(Array(mounts.keys), version: 1, mounts: Array(mounts.values))
    case nil:
      if let unified = (try? Proc.mounts())?.first(where: { $0.type == "cgroup2" }) {
        return controllers(unifiedControllers(unified.target), version: 2, mounts: [unified.target])
      }
      let message: String = "no cgroup hierarchy with the controllers cpu, memory and pids is mounted"
      return [Finding(.fault, "cgroups", message, fix: "run `mount -t cgroup2 none /sys/fs/cgroup`")]
    }
  }

  private static func unifiedControllers(_ mount: String) -> [String] {
    hostText(mount + "/cgroup.controllers").split(separator: " ").map(String.init)
  }

  private static func controllers(_ available: [String], version: Int, mounts: [String]) -> [Finding] {
    let readOnly: [Proc.MountInfo] = ((try? Proc.mounts()) ?? []).filter {
      $0.type.hasPrefix("cgroup") && mounts.contains($0.target) && $0.options.contains("ro")
    }
    guard let mount = readOnly.first else { return [controllers(available, version: version)] }
    let fix: String = "run the agent on the host, or give its container a writable /sys/fs/cgroup"
    return [Finding(.fault, "cgroups", "\(mount.target) is read-only", fix: fix)]
  }

  static func controllers(_ available: [String], version: Int) -> Finding {
    let needed: [String] = ["cpu", "memory", "pids"] + (version == 1 ? ["devices"] : [])
    let useful: [String] = ["cpuset"] + (version == 1 ? ["cpuacct", "freezer"] : [])
    for (severity, names) in [(Finding.Severity.fault, needed), (.warning, useful)] {
      let missing: String = names.filter { !available.contains($0) }.joined(separator: ", ")
      if missing.isEmpty { continue }
      var fix: String =
        version == 1
        ? "mount each with `mount -t cgroup -o NAME none DIRECTORY`, or boot with systemd.unified_cgroup_hierarchy=1"
        : "remove cgroup_disable= from the kernel's command line, or use a kernel that has it"
      if !available.contains("memory") { fix = CgroupLayout.memoryControllerAdvice + "; else " + fix }
      return Finding(severity, "cgroups", "cgroup v\(version) lacks these controllers: \(missing)", fix: fix)
    }
    return .ok("cgroups", "cgroup v\(version) with \(available.sorted().joined(separator: ", "))")
  }

  static func userNamespaces(_ client: ClientConfiguration) -> Finding {
    let directory: String = Files.nearestExisting(client.allocationDirectory)
    let disk: String = "put data_dir on ext4, XFS or Btrfs"
    if let problem = UserNamespace.problem(below: directory) {
      var fix: String =
        hostText("/proc/sys/user/max_user_namespaces") == "0"
        ? "run `sysctl -w user.max_user_namespaces=15000`"
        : MountTree.hasMountSetattr ? disk : "use Linux 5.19 or later"
      if SystemContainer.isHost { fix = "if tasks need ids of their own, run the node in a virtual machine" }
      return hostIDs(for: "tasks will share the host's user ids", client, problem: problem, fix: fix)
    }
    if let problem = OverlaySupport.idmappedLayerProblem(below: client.layerDirectories) {
      let tasks: String =
        OverlaySupport.idmappedLayerProblem(below: [directory]) == nil
        ? "" : ", and so will exec and java tasks of other users than nobody"
      return hostIDs(
        for: "containers will share the host's user ids, as under Docker" + tasks, client, problem: problem,
        fix: "use Linux 5.19 or later, and " + disk)
    }
    return .ok("userns", "user namespaces and idmapped mounts work in \(directory), also in overlays")
  }

  /// The finding for a host on which containers cannot have ids of their own.
  private static func hostIDs(
    for effect: String, _ client: ClientConfiguration, problem: String, fix: String
  ) -> Finding {
    let closed: [String] = ["docker", "podman"].filter { driver in
      !ContainerSettings(
        driver: driver, plugin: ContainerSettings.pluginNames(of: driver).compactMap { client.plugins[$0] }.first,
        docker: client.plugins["docker"], options: client.options
      ).allowsHostIDs
    }
    if closed.isEmpty { return Finding(.warning, "userns", "\(effect): \(problem)", fix: fix) }
    return Finding(
      .fault, "userns",
      "no \(closed.joined(separator: " or ")) task can run with allow_host_userns = false: \(problem)",
      fix: "remove that option, or " + fix)
  }

  static func overlays(_ client: ClientConfiguration) -> Finding {
    do throws(SystemError) {
      // Read-only and attached nowhere, so it is gone with its descriptor.
      _ = try DetachedMount.create(type: "overlay", options: [("lowerdir", "/etc:/usr")], attributes: .readOnly)
    } catch {
      return Finding(.fault, "overlays", "cannot mount an overlay: \(error)", fix: "run `modprobe overlay`")
    }
    let directory: String = Files.nearestExisting(client.allocationDirectory)
    // On a read-only disk, which has a finding of its own, nothing can be tried.
    if access(directory, W_OK) == 0,
      let problem = OverlaySupport.upperLayerProblem(at: "\(directory)/.serai-doctor-\(getpid())")
    {
      let message: String =
        "\(directory) cannot hold the writable layer of a task: \(problem). Containers will write to memory, and the "
        + "chroot_env of other tasks may be read-only"
      return Finding(.warning, "overlays", message, fix: "put data_dir on ext4, Btrfs, or XFS made with `-n ftype=1`")
    }
    return .ok("overlays", "overlayfs works")
  }
}
