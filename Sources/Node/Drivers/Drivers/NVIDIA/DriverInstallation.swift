internal import Async
internal import Devices
internal import Glibc
internal import Isolation
internal import Linux

/// Gives a task's root what NVIDIA's container toolkit would: the driver where loaders look for it, the links and nodes of a CDI
/// spec, and the image's own newer driver. No program is run for it. Calls block.
struct DriverInstallation {
  private let driver: NVIDIADriver
  private let root: Root
  private let view: RootView

  /// - Returns: what users are told.
  /// - Throws: when the driver does not meet the task's requirements.
  static func install(_ driver: NVIDIADriver, in sandbox: inout Sandbox, of task: TaskStart) throws(DriverError)
    -> [String]
  {
    guard let root = sandbox.root else { return [] }
    let installation = DriverInstallation(driver: driver, root: root, view: RootView(of: root))
    let variables = ToolkitVariables(sandbox.command.environment, isOfImage: root.image != nil)
    let compat: CompatDriver? = root.image == nil ? nil : CompatDriver(in: installation.view, for: driver)
    try variables.checkRequirements(of: driver, compat: compat?.cudaVersion)
    var notes: [String] = variables.notes
    if let compat {
      sandbox.searchPaths.insert("LD_LIBRARY_PATH=\(compat.directory)", at: 0)
      notes.append("CUDA uses the driver \(compat.version) in \(compat.directory), not the node's \(driver.version)")
    }
    installation.addMountsAndNodes(to: &sandbox, of: task, graphics: variables.wantsGraphics)
    do throws(SystemError) {
      try installation.open(nodes: &sandbox.devices)
    } catch {
      notes.append("Some of the GPU's device nodes are open only to their group on the host: \(error)")
    }
    do throws(SystemError) {
      try installation.write(installation.additions(beside: sandbox.mounts, compat: compat))
    } catch {
      notes.append("The GPU's driver may be found only through LD_LIBRARY_PATH: \(error)")
    }
    return notes
  }

  private func addMountsAndNodes(to sandbox: inout Sandbox, of task: TaskStart, graphics: Bool) {
    var own: [TaskVolume] = task.volumes.filter { $0.ids == .host && $0.isReadOnly }
    for mount in driver.graphicsMounts
    where graphics && !sandbox.mounts.contains(where: { mount.taskPath.path(below: $0.target) != nil }) {
      let volume = TaskVolume(source: mount.hostPath, target: mount.taskPath, isReadOnly: true, ids: .host)
      own.append(volume)
      sandbox.mounts.append(volume.mount(hasTaskIDs: false))
    }
    for node in driver.graphicsNodes where graphics && !sandbox.devices.contains(where: { $0.target == node.taskPath })
    {
      sandbox.devices.append(DeviceNode(node.hostPath, at: node.taskPath))
    }
    // A root made of the host's directories has most of a spec's files already.
    let needless: [TaskVolume] = own.filter { root.image == nil && view.shows($0.source, at: $0.target) }
    sandbox.mounts.removeAll { mount in
      needless.contains { $0.target == mount.target && mount.source == .bind($0.source) }
    }
    sandbox.resolveMountPoints(in: view)
  }

  /// Replaces nodes that belong to a group of the host by copies for the task alone. Joining that group would not help a task
  /// with ids of its own, and would give any other task more than the nodes.
  private func open(nodes: inout [DeviceNode]) throws(SystemError) {
    for (index, node) in nodes.enumerated() where driver.openNodes.contains(node.target) {
      let status: FileStatus = try FileStatus.of(node.source)
      guard status.kind == .characterDevice, status.permissions & 0o006 != 0o006 else { continue }
      try Files.makeDirectories(root.layersDirectory, permissions: 0o700)
      let directory = try FileDescriptor.open(root.layersDirectory, [.readOnly, .directory, .noFollow])
      let name: String = ".gpu-node-\(status.deviceMajor)-\(status.deviceMinor)"
      if !directory.has(name) {
        try directory.makeCharacterDevice(
          name, permissions: 0o666, major: status.deviceMajor, minor: status.deviceMinor)
      }
      nodes[index].source = "\(root.layersDirectory)/\(name)"
      guard chmod(nodes[index].source, 0o666) == 0 else { throw SystemError("chmod", name, Errno(rawValue: errno)) }
    }
  }

  private func additions(beside mounts: [Mount], compat: CompatDriver?) -> RootAdditions {
    var additions = RootAdditions(to: view, mounts: mounts)
    for (path, text) in driver.links where root.image != nil || view.kind(of: path) == nil {
      // A relative link would miss a library that the root has in another directory than the host.
      let name = String(text.pathSegments.last ?? "")
      additions.add(.link(driver.libraries[name] == nil ? text : "\(driver.directory)/lib/\(name)"), at: path)
    }
    for (name, source) in driver.programs where !view.shows(source, at: "/usr/bin/\(name)") {
      additions.add(.link("\(driver.directory)/bin/\(name)"), at: "/usr/bin/\(name)")
    }
    addLibraries(to: &additions, compat: compat)
    let mask: UInt64 = driver.gpus.compactMap(\.minor).reduce(0) { $0 | 1 << $1 }
    if driver.hidesOtherGPUs, mask != 0 {
      // An application profile, in the format of the driver's README.
      let profile: String = """
        {"rules": [{"pattern": [], "profile": "task"}],
         "profiles": [{"name": "task", "settings": ["EGLVisibleDGPUDevices", \(mask)]}]}

        """
      additions.add(.file(Array(profile.utf8)), at: "/etc/nvidia/nvidia-application-profiles-rc.d/10-container.conf")
    }
    return additions
  }

  private func addLibraries(to additions: inout RootAdditions, compat: CompatDriver?) {
    var cache: LoaderCache = view.read(LoaderCache.path).flatMap { LoaderCache($0) } ?? LoaderCache()
    // The host's own /usr and /etc need nothing, and cost less without a layer above them.
    let hasDriver: Bool = ["libcuda.so.1", "libnvidia-ml.so.1"].allSatisfy { name in
      guard let source = driver.libraries[name] else { return true }
      return cache.path(of: name).map { view.shows(source, at: $0) } == true
    }
    if hasDriver && root.image == nil { return }
    let hasMusl: Bool = view.kind(of: "/lib/ld-musl-\(LoaderCache.processor).so.1") == .regular
    let directory: String = libraryDirectory(hasMusl: hasMusl)
    var paths: [String: String] = [:]
    for name in driver.libraries.keys {
      additions.add(.link("\(driver.directory)/lib/\(name)"), at: "\(directory)/\(name)")
      // A mount of the job's may cover the standard directory.
      paths[name] = "\(additions.isCovered(directory) ? driver.directory + "/lib" : directory)/\(name)"
    }
    if let compat {
      for name in compat.libraries { paths[name] = "\(compat.directory)/\(name)" }
      if paths["libcuda.so.1"]?.hasPrefix(compat.directory) != true {
        additions.add(.link("libcuda.so.\(compat.version)"), at: "\(compat.directory)/libcuda.so.1")
        paths["libcuda.so.1"] = "\(compat.directory)/libcuda.so.1"
      }
      // For a start script that runs ldconfig.
      additions.add(.file(Array("\(compat.directory)\n".utf8)), at: "/etc/ld.so.conf.d/00-cuda-compat.conf")
    }
    cache.set(paths)
    additions.add(.file(cache.bytes), at: LoaderCache.path)
    guard hasMusl else { return }
    // musl has no cache. This file takes the place of its standard directories.
    let file: String = "/etc/ld-musl-\(LoaderCache.processor).path"
    let listed: [UInt8] = view.read(file) ?? Array("/lib\n/usr/local/lib\n/usr/lib".utf8)
    let all: [[UInt8]] = [Array((compat?.directory ?? "").utf8), listed, Array("\(driver.directory)/lib".utf8)]
    var seen: Set<ArraySlice<UInt8>> = []
    let lines: [ArraySlice<UInt8>] = all.flatMap { $0.split(separator: 10) }.filter { seen.insert($0).inserted }
    additions.add(.file(lines.flatMap { $0 + [10] }), at: file)
  }

  /// The directory that the root's loader searches without being told.
  private func libraryDirectory(hasMusl: Bool) -> String {
    let debian: String = "/lib/\(LoaderCache.processor)-linux-gnu"
    if [debian, "/usr" + debian].contains(where: { view.kind(of: $0) == .directory }) { return "/usr" + debian }
    return !hasMusl && ["/usr/lib64", "/lib64"].contains { view.kind(of: $0) == .directory } ? "/usr/lib64" : "/usr/lib"
  }

  private func write(_ additions: RootAdditions) throws(SystemError) {
    guard root.image != nil else { return try additions.write(into: root.taskDirectory) }
    // An earlier call for the same attempt has mounted it.
    if Files.exists(root.layersDirectory + "/work") { return }
    let upper: String = root.layersDirectory + "/upper"
    try Files.makeDirectories(upper)
    try FileDescriptor.open(upper, [.readOnly, .directory]).setPermissions(0o755)
    try additions.write(into: upper)
  }
}

extension Sandbox {
  /// The same with what depends on the files of its root, and what users are told about that.
  func fittedToRoot(of task: TaskStart) async throws(DriverError) -> (sandbox: Sandbox, notes: [String]) {
    guard let root, task.gpuDriver != nil || hasMountsBehindLinks else { return (self, []) }
    return try await BlockingPool.mounts.run { () throws(DriverError) in
      var sandbox: Sandbox = self
      guard let driver = task.gpuDriver else {
        sandbox.resolveMountPoints(in: RootView(of: root))
        return (sandbox, [])
      }
      let notes: [String] = try DriverInstallation.install(driver, in: &sandbox, of: task)
      return (sandbox, notes)
    }
  }
}
