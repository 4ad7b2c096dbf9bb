internal import CNI
package import ClientConfig
internal import Codec
internal import Drivers
package import Images
internal import Isolation
internal import Linux
internal import Net
internal import ProxyConfig

/// Gives each driver its `plugin` block and what the client's configuration and host add to it. A mistake in a block makes
/// the driver refuse to run and say why.
package enum DriverSettings {
  /// The directories of the host that jobs may bind with any driver.
  package static func bindablePaths(_ configuration: ClientConfiguration) -> [String] {
    ["exec", "java", "qemu"].flatMap { driver in
      var decoder = ConfigDecoder(driver: driver, config: configuration.plugins[driver] ?? JSONObject())
      return decoder.strings("allow_host_paths") ?? []
    }
  }

  static func exec(_ configuration: ClientConfiguration, _ host: HostIsolation) -> IsolationSettings {
    isolation("exec", configuration, host)
  }

  static func java(
    _ configuration: ClientConfiguration, _ host: HostIsolation
  ) -> (settings: IsolationSettings, homes: [String]) {
    let settings: IsolationSettings = isolation("java", configuration, host)
    return (settings, settings.javaHomes)
  }

  static func qemu(_ configuration: ClientConfiguration, _ host: HostIsolation) -> IsolationSettings {
    isolation("qemu", configuration, host)
  }

  /// The driver of the mesh's proxy, which is installed beside `serai`.
  static func connect(_ configuration: ClientConfiguration, _ host: HostIsolation, link: SupervisorLink)
    -> ConnectDriver
  {
    let folder: String = Files.parent(of: ((try? Files.readLink("/proc/self/exe")) ?? nil) ?? "/")
    return ConnectDriver(
      link: link, exec: exec(configuration, host), program: folder + "/serai-proxy",
      configurationPath: ProxyConfiguration.path)
  }

  static func rawExec(_ configuration: ClientConfiguration) -> RawExecDriver.Settings {
    RawExecDriver.Settings(
      plugin: configuration.plugins["raw_exec"] ?? JSONObject(),
      isEnabled: configuration.isDriverEnabled("raw_exec", byDefault: false))
  }

  /// - Parameter driver: `docker` or `podman`.
  static func container(_ driver: String, _ configuration: ClientConfiguration) -> ContainerSettings {
    let plugin: JSONObject? = ContainerSettings.pluginNames(of: driver).compactMap { configuration.plugins[$0] }.first
    var settings = ContainerSettings(
      driver: driver, plugin: plugin, docker: configuration.plugins["docker"], options: configuration.options)
    settings.volumesDirectory = configuration.stateDirectory + "/volumes"
    settings.bridgeAddress = configuration.networks.bridge.gateway?.description ?? ""
    settings.deniedUsers = deniedUsers(of: driver, configuration)
    if configuration.followsDocker(driver) { settings.deniedUsers += deniedUsers(of: "docker", configuration) }
    return settings
  }

  /// Imports a named volume, which both container drivers share, if one of them may mount it.
  package static func importVolume(_ order: VolumeImportOrder, _ configuration: ClientConfiguration)
    async throws(ImageError)
  {
    let docker: ContainerSettings = container("docker", configuration)
    try await (docker.allowsVolumes ? docker : container("podman", configuration)).importVolume(order)
  }

  /// The image store's settings with what the `plugin` blocks say. Both drivers share the store; docker's block wins.
  package static func images(_ configuration: ClientConfiguration) -> ImageStoreSettings {
    var settings: ImageStoreSettings = configuration.images
    for driver in ["podman", "docker"] { container(driver, configuration).apply(to: &settings) }
    return settings
  }

  private static func isolation(
    _ driver: String, _ configuration: ClientConfiguration, _ host: HostIsolation
  ) -> IsolationSettings {
    var settings = IsolationSettings(
      driver: driver, plugin: configuration.plugins[driver] ?? JSONObject(), profiles: host.seccompProfiles)
    if let chroot = configuration.chrootEnvironment {
      settings.chroot = chroot.sorted { $0.value < $1.value }.map { ChrootEntry($0.key, $0.value) }
    }
    settings.deniedUsers = deniedUsers(of: driver, configuration)
    settings.pidsLimit = settings.pidsLimit ?? host.processesOfTask
    settings.userNamespaceProblem = host.userNamespaceProblem
    settings.layerProblem = host.layerProblem
    return settings
  }

  private static func deniedUsers(of driver: String, _ configuration: ClientConfiguration) -> [String] {
    let checked = (configuration.options["user.checked_drivers"] ?? "exec,qemu,java").split(separator: ",")
    guard checked.contains(where: { trimmed($0) == driver }) else { return [] }
    return configuration.options["user.denylist"]?.split(separator: ",").map { trimmed($0) }
      ?? IsolationSettings().deniedUsers
  }
}

/// What this host has for isolated tasks, found out once when the client starts. Blocks.
struct HostIsolation: Equatable, Sendable {
  /// Why tasks cannot have ids of their own; nil when they can.
  let userNamespaceProblem: String?
  /// The same for containers, whose roots are overlays of idmapped layers.
  let containerIDsProblem: String?
  /// Why the overlays of other tasks cannot have idmapped layers although the tasks have ids of their own; else nil.
  let layerProblem: String?
  /// The files of each directory that a plugin block names as `seccomp_profile_dir`, by name.
  let seccompProfiles: [String: [String: String]]
  /// Half of the threads that the host can have, so that one task cannot take all from the others.
  let processesOfTask: UInt64?
  let containerNode: ContainerNode = .ofThisHost()

  /// - Parameter earlier: the last look. User namespaces that worked then are not tried again: a failure that passes must not give
  ///   tasks the host's ids.
  init(_ configuration: ClientConfiguration, after earlier: HostIsolation? = nil) {
    let worked: Bool = earlier.map { $0.userNamespaceProblem == nil } ?? false
    userNamespaceProblem = worked ? nil : UserNamespace.problem(below: configuration.allocationDirectory)
    let layersWorked: Bool = earlier.map { $0.containerIDsProblem == nil } ?? false
    containerIDsProblem =
      userNamespaceProblem
      ?? (layersWorked ? nil : OverlaySupport.idmappedLayerProblem(below: configuration.layerDirectories))
    layerProblem =
      userNamespaceProblem == nil && containerIDsProblem != nil
      ? OverlaySupport.idmappedLayerProblem(below: [configuration.allocationDirectory]) : nil
    let threads: UInt64? = (try? Files.readText("/proc/sys/kernel/threads-max")).flatMap {
      UInt64($0.prefix { $0.isNumber })
    }
    processesOfTask = threads.map { min(max($0 / 2, 4096), 1 << 21) }
    var profiles: [String: [String: String]] = [:]
    for plugin in configuration.plugins.values {
      guard let path = plugin["seccomp_profile_dir"]?.stringValue,
        let entries = try? FileDescriptor.open(path, [.readOnly, .directory]).entries()
      else { continue }
      profiles[path] = [:]
      for entry in entries where entry.kind == .regular {
        // One that cannot be read is not there: a job that names it is refused.
        profiles[path]?[entry.name] = try? Files.readText("\(path)/\(entry.name)", limit: 1 << 20)
      }
    }
    seccompProfiles = profiles
  }
}
