internal import Autoscaler
internal import Codec
internal import Linux

/// A checked configuration: the settings of the core, and the clients of other systems. None of them is contacted yet.
struct Setup: Sendable {
  private(set) var settings: AutoscalerSettings = AutoscalerSettings()
  private(set) var prometheus: [String: PrometheusSource] = [:]
  private(set) var providers: [String: any PoolProvider] = [:]
  private let directory: String?

  init(_ configuration: AutoscalerConfiguration, environment: [String: String]) throws(AutoscalerError) {
    let policies: AutoscalerConfiguration.Policies = configuration.policies
    guard policies.defaultCooldown >= .zero, policies.defaultEvaluationInterval > .zero else {
      throw AutoscalerError(
        "server.autoscaler.policy: default_cooldown must not be negative, and default_evaluation_interval must be positive"
      )
    }
    if let unknown = policies.sources.first(where: { $0.name != "nomad" && $0.name != "file" }) {
      throw AutoscalerError("server.autoscaler.policy.source \"\(unknown.name)\": the sources are nomad and file")
    }
    directory = policies.directory.isEmpty || !policies.reads("file") ? nil : policies.directory
    (settings.isDryRun, settings.readsJobs) = (configuration.isDryRun, policies.reads("nomad"))
    settings.defaultCooldown = policies.defaultCooldown
    settings.defaultEvaluationInterval = policies.defaultEvaluationInterval
    for plugin in configuration.strategies { settings.strategies[plugin.name] = try plugin.driver(in: "strategy") }
    for plugin in configuration.sources { try add(source: plugin) }
    for plugin in configuration.targets { try add(target: plugin, environment) }
  }

  private mutating func add(source plugin: AutoscalerConfiguration.Plugin) throws(AutoscalerError) {
    let driver: AutoscalerSettings.Source = try plugin.driver(in: "apm")
    var options: Options = plugin.options(in: "apm")
    settings.sources[plugin.name] = driver
    if driver == .prometheus { prometheus[plugin.name] = try PrometheusSource(&options) }
    try options.finish()
  }

  private mutating func add(target plugin: AutoscalerConfiguration.Plugin, _ environment: [String: String])
    throws(AutoscalerError)
  {
    let driver: AutoscalerSettings.Provider = try plugin.driver(in: "target")
    var options: Options = plugin.options(in: "target")
    guard driver == .exec || plugin.arguments.isEmpty else { throw options.error("args is for the exec driver") }
    settings.providers[plugin.name] = driver
    if driver != .group, try options.bool("scale_in_protection") == true {
      settings.protectingProviders.insert(plugin.name)
    }
    switch driver {
    case .group: break
    case .awsASG: providers[plugin.name] = try AutoScalingGroups(&options, environment: environment)
    case .exec: providers[plugin.name] = try ProviderProgram(&options, plugin.arguments, environment: environment)
    }
    try options.finish()
  }

  /// The policies of the `.hcl` and `.json` files in the folder. Blocks.
  func readPolicies() throws(AutoscalerError) -> [Policy] {
    guard let directory else { return [] }
    var files: [(name: String, bytes: [UInt8])] = []
    do throws(SystemError) {
      let names: [String] = try FileDescriptor.open(directory, [.readOnly, .directory]).entries().map(\.name)
      for name in names.sorted() where !name.hasPrefix(".") && (name.hasSuffix(".hcl") || name.hasSuffix(".json")) {
        let path: String = "\(directory)/\(name)"
        if try FileStatus.of(path).kind == .regular { files.append((path, try Files.read(path, limit: 1 << 20))) }
      }
    } catch {
      throw AutoscalerError("server.autoscaler.policy.dir: failed to read the policies: \(error)")
    }
    return try Policy.policies(inFiles: files, settings)
  }
}

extension AutoscalerConfiguration.Plugin {
  fileprivate func options(in block: String) -> Options {
    Options(config, in: "server.autoscaler.\(block) \"\(name)\"")
  }

  fileprivate func driver<Driver: RawRepresentable<String> & CaseIterable>(in block: String) throws(AutoscalerError)
    -> Driver
  {
    guard let known = Driver(rawValue: driver) else {
      let names: String = Driver.allCases.map(\.rawValue).joined(separator: ", ")
      throw options(in: block).error("there is no driver \"\(driver)\": the drivers are \(names)")
    }
    return known
  }
}
