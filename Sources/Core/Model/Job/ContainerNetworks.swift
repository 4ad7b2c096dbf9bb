public import Codec

/// What servers know of a container's `network_mode` and its fixed addresses.
extension ContainerOptions {
  /// The keys that ask for an address.
  public static let addressKeys: [String] = ["ipv4_address", "ipv6_address"]

  /// The network mode that a `network_mode` stands for: `host`, `none`, `bridge` or `cni/<name>`. The name of one of Docker's
  /// networks is taken as that of a CNI network.
  public static func networkMode(named name: String, driver: String) -> String {
    if isPodmansDefault(name, driver: driver) { return "bridge" }
    if ["host", "none"].contains(name) || name.hasPrefix("cni/") { return name }
    return ["bridge", "default", "pasta", "private", "slirp4netns"].contains(name) ? "bridge" : "cni/" + name
  }

  /// The mode `cni/<name>` of a container that names one without a variable.
  public static func cniMode(of config: JSONObject, driver: String) -> String? {
    guard drivers.contains(driver), let name = config["network_mode"]?.stringValue, !name.isEmpty, !name.contains("${")
    else { return nil }
    let mode: String = networkMode(named: name, driver: driver)
    return mode.hasPrefix("cni/") ? mode : nil
  }

  /// One sentence for each address that is asked of a network that cannot give it.
  static func addressRefusals(of config: JSONObject, driver: String) -> [String] {
    guard config["network_mode"]?.stringValue?.contains("${") != true, cniMode(of: config, driver: driver) == nil else {
      return []
    }
    return askedAddressKeys(config).map { "\($0) needs a named network: set network_mode to the name of a CNI network" }
  }

  private static func isPodmansDefault(_ name: String?, driver: String) -> Bool {
    driver == "podman" && name == "podman"
  }

  private static func askedAddressKeys(_ config: JSONObject) -> [String] {
    addressKeys.filter { config[$0]?.stringValue?.isEmpty == false }
  }
}

extension TaskGroup {
  /// The mode of the network that a task runs in; nil while a variable hides it.
  public func networkMode(of task: JobTask) -> String? {
    let shared: String = networks.first.flatMap { $0.mode.isEmpty ? nil : $0.mode } ?? "host"
    guard ContainerOptions.drivers.contains(task.driver) else { return shared }
    let name: String = task.config["network_mode"]?.stringValue ?? ""
    if name.isEmpty { return shared == "host" ? "bridge" : shared }
    return name.contains("${") ? nil : ContainerOptions.networkMode(named: name, driver: task.driver)
  }
}
