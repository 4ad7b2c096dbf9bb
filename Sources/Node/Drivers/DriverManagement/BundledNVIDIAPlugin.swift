internal import ClientConfig
internal import Codec
internal import Devices
internal import Linux
internal import Log
internal import Workload

/// `serai-device-nvidia`, which is installed beside `serai` and starts without configuration.
enum BundledNVIDIAPlugin {
  private static let program: String = "serai-device-nvidia"
  /// The names of its `plugin` block: its own, and those that Nomad's plugin has had.
  static let blockNames: [String] = ["nomad-device-nvidia", "nvidia", "nvidia-gpu", program]

  /// The file names of Nomad's plugin. It only names a task's GPUs and leaves the rest to NVIDIA's container runtime, which
  /// Serai does not run. So the bundled plugin takes its place.
  static let supersededPrograms: [String] = ["nomad-device-nvidia", "nvidia-gpu"]

  /// Nil when it is disabled, not installed, or replaced by a program in `plugin_dir`. Blocks.
  /// - Parameter others: the names of the programs in `plugin_dir`.
  static func plugin(
    _ configuration: ClientConfiguration, besides others: [String], log: Logger
  ) -> DeviceManager.Plugin? {
    if others.contains("nvidia") || others.contains(program) { return nil }
    let blocks: [JSONObject] = blockNames.compactMap { configuration.plugins[$0] }
    var config = JSONObject()
    for (key, value) in blocks.flatMap(\.members) {
      if let earlier = config[key]?.arrayValue, let more = value.arrayValue {
        config[key] = .array(earlier + more)
      } else {
        config[key] = value
      }
    }
    if config["enabled"] == .bool(false) { return nil }
    let path: String = Files.parent(of: ((try? Files.readLink("/proc/self/exe")) ?? nil) ?? "/") + "/" + program
    guard Files.exists(path) else {
      if !blocks.isEmpty {
        log.error("no GPU is offered: install \(program) beside serai", ["path": path])
      }
      return nil
    }
    var plugin = DeviceManager.Plugin(
      file: PluginFile(name: program, path: path),
      arguments: blockNames.flatMap { configuration.pluginArguments[$0] ?? [] }, config: config)
    // The loader searches for NVML as it would in the agent, LD_LIBRARY_PATH included.
    plugin.environment = HostVariables.ofAgent(denied: "")
    plugin.isBundled = true
    return plugin
  }
}
