public import Codec
public import Images
internal import Isolation
internal import Model

/// A node's options for the `docker` or the `podman` driver.
public struct ContainerSettings: Sendable {
  /// The driver's name.
  public let driver: String
  /// Why the driver cannot run tasks here; nil when it can.
  public private(set) var problem: String?
  /// Where named volumes are kept.
  public var volumesDirectory: String = ""
  /// Why this host cannot give tasks ids of their own; nil when it can.
  public var userNamespaceProblem: String?
  /// Users as whom no task may run (`user.denylist`, if `user.checked_drivers` lists the driver).
  public var deniedUsers: [String] = []
  /// The address of the host on the bridge; empty when it is not known.
  public var bridgeAddress: String = ""
  /// The node's name and id, for `extra_labels`.
  public var node: (name: String, id: String) = ("", "")
  /// What the host has.
  public var host: ContainerNode = ContainerNode()

  var allowsPrivileged: Bool = false
  var allowedCapabilities: [String] = Capability.defaultNames
  /// Whether jobs may mount named volumes and host paths outside their allocation's directory.
  public var allowsVolumes: Bool = false
  var allowedRuntimes: [String] = ["nvidia", "runc", GVisorRuntime.name]
  /// Whether a task may have the host's ids (`allow_host_userns`).
  public private(set) var allowsHostIDs: Bool = true
  var gates: ContainerGates = ContainerGates()
  var allows32BitPrograms: Bool = true
  var collectsLogs: Bool = true
  var extraLabels: [String] = []
  var pidsLimit: UInt64?
  var oomScoreAdjustment: Int32?
  var pullTimeout: Nanoseconds = .minutes(5)
  var dnsServers: [String] = []
  private var authFile: String?
  private var authHelper: String?
  private var removesImages: Bool?
  private var imageDelay: Nanoseconds?
  private var pullActivityTimeout: Nanoseconds?

  /// The names of the `plugin` blocks that configure a driver.
  public static func pluginNames(of driver: String) -> [String] {
    driver == "podman" ? ["nomad-driver-podman", "podman"] : [driver]
  }

  /// Reads a `plugin` block's `config`. Mistakes end up in `problem`.
  ///
  /// - Parameters:
  ///   - plugin: nil without such a block.
  ///   - docker: docker's block, which holds for a driver without one of its own.
  ///   - options: the client's `options`, for the older spellings of some.
  public init(driver: String, plugin: JSONObject?, docker: JSONObject? = nil, options: [String: String] = [:]) {
    self.driver = driver
    // Nomad's podman plugin allows everything, but exists only where the operator has configured it. Without a block
    // it must not be a way around the docker driver's gates.
    if driver == "podman" && plugin != nil {
      (allowsPrivileged, allowsVolumes, allowedCapabilities) = (true, true, Capability.allNames)
    }
    var decoder = ConfigDecoder(
      driver: plugin == nil ? "docker" : driver, config: plugin ?? docker ?? Self.plugin(fromOptions: options))
    readGates(&decoder)
    readImages(&decoder)
    readTaskDefaults(&decoder)
    // How to reach a daemon and clean up after it: there is none, and nothing is left behind.
    for key in Self.daemonOptions { decoder.ignore(key) }
    if decoder.bool("enabled") == false { decoder.refuse("disabled in the agent's plugin block") }
    problem = decoder.problem()
  }

  /// A node with every gate open. Jobs are checked against it when they are registered, so a new gate belongs here.
  static func allowingEverything(driver: String) -> ContainerSettings {
    var settings: ContainerSettings = ContainerSettings(driver: driver, plugin: nil)
    (settings.allowsPrivileged, settings.allowsVolumes, settings.allowedCapabilities) = (
      true, true, Capability.allNames
    )
    settings.volumesDirectory = "/data/volumes"
    return settings
  }

  /// Sets what the block says about the node's image store.
  public func apply(to store: inout ImageStoreSettings) {
    if let authFile { store.authConfigFile = authFile }
    if let authHelper { store.authHelper = authHelper }
    if let removesImages { store.removesUnusedImages = removesImages }
    if let imageDelay { store.unusedImageAge = .nanoseconds(imageDelay.count) }
    if let timeout = pullActivityTimeout, timeout > .zero {
      store.registries.activityTimeout = .nanoseconds(timeout.count)
    }
  }

  private static let daemonOptions: [String] = [
    "client_http_timeout", "container_exists_attempts", "endpoint", "infra_image", "infra_image_pull_timeout",
    "logging",
    "networking", "nvidia_runtime", "recover_stopped", "socket", "socket_path", "tls",
    "windows_allow_insecure_container_admin",
  ]

  /// The block that the client options `docker.*` stand for.
  private static func plugin(fromOptions options: [String: String]) -> JSONObject {
    func value(_ name: String) -> JSONValue { options["docker." + name].map { .string($0) } ?? .null }
    let capabilities: String? = options["docker.caps.allowlist"] ?? options["docker.caps.whitelist"]
    return [
      "allow_privileged": value("privileged.enabled"), "volumes": ["enabled": value("volumes.enabled")],
      "auth": ["config": value("auth.config"), "helper": value("auth.helper")],
      "gc": ["image": value("cleanup.image"), "image_delay": value("cleanup.image.delay")],
      "allow_caps": capabilities.map { .array($0.split { $0 == "," || $0 == " " }.map { .string(String($0)) }) }
        ?? .null,
    ]
  }

  private mutating func readGates(_ decoder: inout ConfigDecoder) {
    allowsPrivileged = decoder.bool("allow_privileged") ?? allowsPrivileged
    allowedCapabilities = decoder.capabilities("allow_caps") ?? allowedCapabilities
    allowedRuntimes = decoder.strings("allow_runtimes") ?? allowedRuntimes
    allowsHostIDs = decoder.bool("allow_host_userns") ?? true
    gates = ContainerGates(&decoder)
    allows32BitPrograms = decoder.bool("allow_32bit_programs") ?? true
    decoder.eachBlock("volumes") { block in
      allowsVolumes = block.bool("enabled") ?? allowsVolumes
      // Tasks are not confined by SELinux, so their volumes need no label.
      block.ignore("selinuxlabel")
    }
  }

  private mutating func readImages(_ decoder: inout ConfigDecoder) {
    pullTimeout = decoder.duration("image_pull_timeout") ?? pullTimeout
    pullActivityTimeout = decoder.duration("pull_activity_timeout")
    decoder.eachBlock("auth") { block in
      authFile = block.string("config").flatMap { $0.isEmpty ? nil : $0 }
      authHelper = block.string("helper").flatMap { $0.isEmpty ? nil : $0 }
    }
    decoder.eachBlock("gc") { block in
      removesImages = block.bool("image")
      imageDelay = block.duration("image_delay")
      block.ignore("container")
      block.ignore("dangling_containers")
    }
  }

  private mutating func readTaskDefaults(_ decoder: inout ConfigDecoder) {
    collectsLogs = decoder.bool("disable_log_collection") != true
    extraLabels = decoder.strings("extra_labels") ?? []
    pidsLimit = decoder.int("pids_limit").flatMap { $0 > 0 ? UInt64($0) : nil }
    oomScoreAdjustment = decoder.oomScoreAdjustment()
    dnsServers = decoder.strings("dns_servers") ?? []
  }

  /// The attributes that jobs constrain on.
  /// - Parameter hasGVisor: whether this host can run runsc.
  func attributes(hasGVisor: Bool) -> [String: String] {
    let prefix: String = "driver.\(driver)"
    // The releases whose behaviour the drivers were written to.
    var all: [String: String] = [prefix: "1", "\(prefix).version": driver == "docker" ? "20.10.24" : "4.3.1"]
    if allowsPrivileged { all["\(prefix).privileged.enabled"] = "true" }
    if allowsVolumes { all["\(prefix).volumes.enabled"] = "true" }
    if !bridgeAddress.isEmpty { all["\(prefix).bridge_ip"] = bridgeAddress }
    all["\(prefix).os_type"] = "linux"
    let runtimes: [String] = allowedRuntimes.filter { hasGVisor || $0 != GVisorRuntime.name }
    all["\(prefix).runtimes"] = runtimes.sorted().joined(separator: ",")
    if runtimes.contains(GVisorRuntime.name) {
      all[ContainerOptions.gVisorAttribute(of: driver)] = "true"
      all[Namespace.sandboxedAttribute] = "true"
    }
    if driver == "podman" { all["\(prefix).rootless"] = "false" }
    return all
  }
}
