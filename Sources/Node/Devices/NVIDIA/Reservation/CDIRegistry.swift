internal import Devices
internal import Linux

/// The host's CDI specs for GPUs, read again when their files change.
final class CDIRegistry {
  private let directories: [String]
  private let warnings: Warnings
  private var files: [String: (status: FileStatus, spec: CDISpec?)] = [:]

  init(directories: [String], warnings: Warnings) { (self.directories, self.warnings) = (directories, warnings) }

  /// What a spec says about a device; nil when none describes it, or only specs that are out of date.
  /// - Parameters:
  ///   - own: the device's nodes as the driver tells them; nil where it does not.
  ///   - all: the host's GPUs, including those that are not offered.
  ///   - isAll: the spec's device `all` is this one. Under WSL 2 a spec has no other.
  func edits(for offer: Offer, own: [DeviceNodeSpec]?, among all: [GPU], isAll: Bool = false) -> [CDISpec.Edits]? {
    let names: [String] = Self.names(of: offer) + (isAll ? ["all"] : [])
    for (path, spec) in specs().reversed() {
      guard let device = names.lazy.compactMap({ spec.devices[$0] }).first else { continue }
      let edits: [CDISpec.Edits] = [spec.common, device]
      let nodes: [String] = edits.flatMap { $0.nodes.map(\.spec.hostPath) }
      let problem: String? =
        Self.foreignNode(in: nodes, of: offer, own: own, among: all).map { "\($0) belongs to another device" }
        ?? Self.missingFile(in: edits).map { "\($0) does not exist" }
      if let problem {
        warnings.say("ignoring the outdated CDI spec \(path) for \(offer.id): \(problem); run nvidia-ctk cdi generate")
        continue
      }
      for part in edits.flatMap(\.unsupported) { warnings.say("CDI spec \(path): \(part) is not applied") }
      return edits
    }
    return nil
  }

  /// The names that nvidia-ctk gives a device, the most reliable first.
  static func names(of offer: Offer) -> [String] {
    guard let index = offer.index else { return [offer.id] }
    guard let instance = offer.instance else { return [offer.id, "\(index)", "gpu\(index)"] }
    return [offer.id, "\(index):\(instance.index)", "mig\(index):\(instance.index)"]
  }

  /// Indexes and minor numbers can change at a reboot, and an old spec would then hand out another task's GPU.
  static func foreignNode(in nodes: [String], of offer: Offer, own: [DeviceNodeSpec]?, among all: [GPU]) -> String? {
    let others: [String] = all.filter { $0.uuid != offer.gpu.uuid }.compactMap(\.minor).map {
      "/dev/nvidia\($0)"
    }
    return nodes.first { path in
      others.contains(path)
        || (path.hasPrefix("/dev/nvidia-caps/") && own?.contains { $0.hostPath == path } == false)
    }
  }

  private static func missingFile(in edits: [CDISpec.Edits]) -> String? {
    for node in edits.flatMap(\.nodes) where !Files.exists(node.spec.hostPath) {
      guard let major = node.major,
        (try? DeviceNodes.ensure(node.spec.hostPath, major: major, minor: node.minor ?? 0)) != nil
      else { return node.spec.hostPath }
    }
    return edits.flatMap(\.mounts).first { !Files.exists($0.hostPath) }?.hostPath
  }

  /// In rising priority.
  private func specs() -> [(path: String, spec: CDISpec)] {
    let paths: [String] = directories.flatMap { directory -> [String] in
      let entries: [DirectoryEntry] = (try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []
      return entries.map { "\(directory)/\($0.name)" }.sorted()
    }.filter { path in [".json", ".yaml", ".yml"].contains { path.hasSuffix($0) } }
    files = files.filter { paths.contains($0.key) }
    return paths.compactMap { path in
      guard let status = try? FileStatus.of(path), status.kind == .regular else { return nil }
      if files[path]?.status != status { files[path] = (status, read(path)) }
      return files[path]?.spec.map { (path, $0) }
    }
  }

  private func read(_ path: String) -> CDISpec? {
    do {
      return try CDISpec(try Files.read(path, limit: 4 << 20), isJSON: path.hasSuffix(".json"))
    } catch {
      warnings.say("ignoring the CDI spec \(path): \(error)")
      return nil
    }
  }
}
