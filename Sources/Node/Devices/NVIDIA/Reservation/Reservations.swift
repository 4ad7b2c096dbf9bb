internal import Devices
internal import Glibc
internal import Linux
internal import Model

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
  private var cached: (origin: Origin, files: DriverFiles, mounts: [DeviceMount])?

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
    var chosen: [Offer] = []
    var undescribed: [Offer] = []
    let control = Result { () throws(PluginError) in try nodes.control() }
    let isOnlyGPU: Bool = inventory.driver?.gpuCount == 1
    for id in ids {
      guard let offer = all.first(where: { $0.id == id }) else { throw PluginError("this host has no GPU \(id)") }
      let own = Result { () throws(PluginError) in try nodes.own(offer, isOnlyGPU: isOnlyGPU) }
      let described: [CDISpec.Edits]? = cdi.edits(
        for: offer, own: try? own.get(), among: inventory.entries.values.map(\.gpu), isAll: nodes.isWSL && isOnlyGPU)
      edits += described ?? []
      chosen.append(offer)
      if described == nil { undescribed.append(offer) }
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
    // /dev is made anew for each task, so a link to a node becomes a node.
    for link in edits.flatMap(\.links) where link.path.hasPrefix("/dev/") {
      guard var node = reservation.devices.first(where: { $0.taskPath == link.destination }),
        !reservation.devices.contains(where: { $0.taskPath == link.path })
      else { continue }
      node.taskPath = link.path
      reservation.devices.append(node)
    }
    let driver: Driver = inventory.driver ?? Driver()
    let (files, mounts): (DriverFiles, [DeviceMount]) = driverFiles(driver, edits)
    for mount in mounts + edits.flatMap(\.mounts)
    where !reservation.mounts.contains(where: { $0.taskPath == mount.taskPath }) {
      reservation.mounts.append(mount)
    }
    for index in reservation.devices.indices { reservation.devices[index].isolatedOnly = true }
    for index in reservation.mounts.indices { reservation.mounts[index].isolatedOnly = true }
    for part in edits { reservation.envs.merge(part.environment) { $1 } }
    // NVIDIA's specs set it to "void", to keep its container runtime from adding devices.
    reservation.envs["NVIDIA_VISIBLE_DEVICES"] = ids.isEmpty ? "none" : ids.joined(separator: ",")
    reservation.hostEnvs = inventory.cudaVariables(for: chosen)
    var description: NVIDIADriver = Self.describe(driver, files, for: chosen, edits)
    if !undescribed.isEmpty { description.graphicsMounts = Graphics.mounts() }
    description.graphicsNodes = undescribed.flatMap { Graphics.nodes(of: $0) }
    let groups: [UInt32] = edits.flatMap(\.groups)
    description.openNodes = (reservation.devices + description.graphicsNodes).filter { node in
      node.taskPath.hasPrefix("/dev/dri/") || (try? FileStatus.of(node.hostPath).gid).map(groups.contains) == true
    }.map(\.taskPath)
    reservation.nvidia = description
    reservation.searchPaths = DriverFiles.searchPaths
    return reservation
  }

  private static func describe(_ driver: Driver, _ files: DriverFiles, for offers: [Offer], _ edits: [CDISpec.Edits])
    -> NVIDIADriver
  {
    var description = NVIDIADriver()
    (description.version, description.cudaVersion) = (driver.version, driver.cudaVersion)
    description.directory = DriverFiles.taskDirectory
    for (place, source) in files.sources {
      if place.hasPrefix("lib/") {
        description.libraries[fileName(of: place)] = source
      } else {
        description.programs[fileName(of: place)] = source
      }
    }
    description.gpus = offers.map { offer in
      var gpu = NVIDIADriver.GPU()
      (gpu.brand, gpu.minor) = (offer.gpu.brand, offer.gpu.minor)
      gpu.architecture = offer.gpu.attributes["compute_capability"]?.string ?? ""
      return gpu
    }
    for link in edits.flatMap(\.links) where !link.path.hasPrefix("/dev/") {
      description.links[link.path] = link.target
    }
    if let directory = edits.compactMap(\.compatDirectory).first { description.compatDirectory = directory }
    description.hidesOtherGPUs = edits.contains(where: \.hidesOtherGPUs)
    return description
  }

  private func driverFiles(_ driver: Driver, _ edits: [CDISpec.Edits]) -> (DriverFiles, [DeviceMount]) {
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
      return (cached.files, cached.mounts)
    }
    let found: DriverFiles = collect(origin, libraries: libraries, programs: programs)
    let mounts: [DeviceMount] = stage(found)
    cached = (origin, found, mounts)
    return (found, mounts)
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
