internal import Devices
internal import Glibc
internal import Linux

/// Answers `Reserve`: the variables, device nodes and files that a task needs for its GPUs. It makes no NVML call.
final class Reservations {
  /// What a set of driver files was found from. Scanning the library directories takes too long for every start.
  private struct Origin: Equatable {
    let version: String
    let directoryTimes: [Int64?]
    let cdiFiles: [String]
    let cdiLinks: [CDISpec.Link]
  }

  private let dataDirectory: String?
  private let warnings: Warnings
  private let cdi: CDIRegistry
  private var cached: (origin: Origin, mounts: [DeviceMount])?

  init(_ settings: PluginSettings, dataDirectory: String?, warnings: Warnings) {
    (self.dataDirectory, self.warnings) = (dataDirectory, warnings)
    cdi = CDIRegistry(directories: settings.cdiDirectories, warnings: warnings)
  }

  func reserve(_ ids: [String], of inventory: Inventory) throws(PluginError) -> DeviceReservation {
    let all: [Offer] = inventory.offers
    let nodes = DeviceNodes(warnings: warnings)
    var reservation = DeviceReservation()
    var edits: [CDISpec.Edits] = []
    var found: [DeviceNodeSpec] = []
    let control = Result { () throws(PluginError) in try nodes.control() }
    for id in ids {
      guard let offer = all.first(where: { $0.id == id }) else { throw PluginError("this host has no GPU \(id)") }
      let own = Result { () throws(PluginError) in try nodes.own(offer, isOnlyGPU: inventory.driver?.gpuCount == 1) }
      let described: [CDISpec.Edits]? = cdi.edits(
        for: offer, own: try? own.get(), among: inventory.entries.values.map(\.gpu))
      edits += described ?? []
      for result in [own, control] {
        switch result {
        case .success(let specs): found += specs
        case .failure(let error): if described == nil { reservation.isolationError = error.description }
        }
      }
    }
    // A spec's word holds where it names the same node or place.
    for node in edits.flatMap({ $0.nodes.map(\.spec) }) + found
    where !reservation.devices.contains(where: { $0.taskPath == node.taskPath || $0.hostPath == node.hostPath }) {
      reservation.devices.append(node)
    }
    for mount in driverMounts(inventory.driver ?? Driver(), edits) + edits.flatMap(\.mounts)
    where !reservation.mounts.contains(where: { $0.taskPath == mount.taskPath }) {
      reservation.mounts.append(mount)
    }
    for index in reservation.devices.indices { reservation.devices[index].isolatedOnly = true }
    for index in reservation.mounts.indices { reservation.mounts[index].isolatedOnly = true }
    for part in edits { reservation.envs.merge(part.environment) { $1 } }
    // NVIDIA's specs set the first to "void", to keep its container runtime from adding devices.
    for name in ["NVIDIA_VISIBLE_DEVICES", "CUDA_VISIBLE_DEVICES"] {
      reservation.envs[name] = ids.joined(separator: ",")
    }
    reservation.searchPaths = DriverFiles.searchPaths
    return reservation
  }

  private func driverMounts(_ driver: Driver, _ edits: [CDISpec.Edits]) -> [DeviceMount] {
    // Debian keeps links in the loader's directory, and most of the files in one of their own.
    let installed: [String] = [driver.libraryPath, realPath(driver.libraryPath) ?? ""].filter { !$0.isEmpty }
      .map(Files.parent(of:))
    let libraries: [String] = installed + Self.directories(in: "LD_LIBRARY_PATH")
    let programs: [String] =
      Self.directories(in: "PATH") + ["/usr/bin", "/usr/local/bin", "/usr/lib/nvidia/current"]
      + installed.flatMap { [$0, Files.parent(of: $0) + "/bin"] }
    var (files, links): ([String], [CDISpec.Link]) = ([], [])
    for part in edits {
      files += part.mounts.map(\.hostPath).filter { !files.contains($0) }
      links += part.links.filter { !links.contains($0) }
    }
    let origin = Origin(
      version: driver.version,
      directoryTimes: (libraries + programs).map { try? FileStatus.of($0).modifiedNanoseconds },
      cdiFiles: files, cdiLinks: links)
    if let cached, cached.origin == origin, cached.mounts.prefix(1).allSatisfy({ Files.exists($0.hostPath) }) {
      return cached.mounts
    }
    let mounts: [DeviceMount] = stage(collect(origin, libraries: libraries, programs: programs))
    cached = (origin, mounts)
    return mounts
  }

  private func collect(_ origin: Origin, libraries: [String], programs: [String]) -> DriverFiles {
    var files = DriverFiles(driverVersion: origin.version)
    for path in origin.cdiFiles {
      let name: String = fileName(of: path)
      if name.hasPrefix("lib"), name.split(separator: ".").contains("so"), !Self.is32Bit(path) {
        files.addLibrary(path)
      }
      if DriverFiles.programs.contains(name) { files.addProgram(path) }
    }
    var scanned: Set<String> = []
    for directory in libraries where scanned.insert(directory).inserted { files.addLibraries(in: directory) }
    files.addMissingNames()
    for link in origin.cdiLinks {
      guard let source = files.sources["lib/\(fileName(of: link.target))"] else { continue }
      files.addLibrary(source, as: fileName(of: link.path))
    }
    for directory in programs { for name in DriverFiles.programs { files.addProgram("\(directory)/\(name)") } }
    return files
  }

  private func stage(_ files: DriverFiles) -> [DeviceMount] {
    guard let dataDirectory else { return files.separateMounts }
    do throws(SystemError) {
      return try files.stage(in: dataDirectory)
    } catch {
      warnings.say("binding the driver's files one by one, which slows task starts: \(error)")
      return files.separateMounts
    }
  }

  /// A spec may list the 32-bit libraries too, under the same names. EI_CLASS is the fifth byte of an ELF file.
  private static func is32Bit(_ path: String) -> Bool {
    (try? FileDescriptor.open(path).read(upTo: 5)) == [0x7F, 0x45, 0x4C, 0x46, 1]
  }

  private static func directories(in variable: String) -> [String] {
    (getenv(variable).map { String(cString: $0) } ?? "").split(separator: ":").map(String.init).filter(\.isAbsolutePath)
  }
}
