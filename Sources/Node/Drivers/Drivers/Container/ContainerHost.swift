internal import Isolation
internal import Linux

/// What a container's start depends on in the host's file system.
struct ContainerHost: Sendable {
  /// The host's name.
  var name: String = ""
  var devices: ContainerDevices = ContainerDevices()
  /// The text of the job's seccomp profile.
  var seccompProfile: String?
  /// Why a mount or a device needs the host's user ids; nil when none does.
  var hostIDsReason: String?
  /// The image's users and owners.
  var imageIDs: ImageIDs = ImageIDs()
  /// The detached mounts of the volumes that are file systems, by their place in the task.
  var fileSystems: [String: OpenFile] = [:]
  /// The directories of the allocation that a mount of all of it shows.
  var allocationEntries: [String] = []
}

extension ContainerHost {
  /// Creates the missing sources of `volumes`, and looks at all sources and devices. Blocks.
  init(for task: TaskStart, _ config: ContainerConfig, _ settings: ContainerSettings) throws(DriverError) {
    self.init()
    try openSources(of: config.mounts, for: task, settings)
    var bound: [String] = task.volumes.map(\.source)
    for (index, entry) in config.mounts.enumerated() where entry.source != .anonymous {
      if case .bind(let path) = try entry.mount(of: task, number: index, settings).source { bound.append(path) }
    }
    do throws(SystemError) {
      name = try CurrentProcess.hostname()
      devices = try ContainerDevices(for: task, config, settings, bound: bound)
      hostIDsReason = hostIDsReason ?? devices.hostIDsReason
      if let path = config.security.profilePath {
        seccompProfile = try SeccompProfileFile.read(path, followsAllLinks: settings.allowsVolumes)
      }
    } catch {
      throw DriverError(error.errno == .notPermitted ? .configuration : .system, "task \"\(task.taskName)\": \(error)")
    }
  }
}
