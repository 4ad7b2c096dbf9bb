internal import CNIPlugins
internal import Codec
internal import Linux
internal import Net

/// Calls the plugins of a network, as section 3 of the CNI specification describes.
struct PluginRunner: Sendable {
  let settings: NetworkSettings

  /// `serai-cni`, if it is installed.
  var bundledProgram: String? { settings.bundledPlugins.flatMap { Files.exists($0) ? $0 : nil } }

  func locate(_ type: String) throws(CNIError) -> String {
    if let path = ProgramPath(settings.pluginPath).find(type) { return path }
    if PluginProgram.names.contains(type), let bundledProgram { return bundledProgram }
    throw CNIError(
      .unavailable,
      "the CNI plugin \(quoted(type)) is not in \(settings.pluginPath.joined(separator: ":")): install it there or set cni_path"
    )
  }

  /// Throws if a plugin of the network, or an IPAM plugin that one of them delegates to, is not installed.
  func locatePlugins(of list: NetworkList) throws(CNIError) {
    for plugin in list.plugins {
      _ = try locate(plugin.type)
      // Plugins of other projects may implement the IPAM that they name themselves.
      if ["bridge", "ptp", "macvlan", "ipvlan", "vlan"].contains(plugin.type),
        let ipam = plugin.config["ipam"]?["type"]?.stringValue, !ipam.isEmpty
      {
        _ = try locate(ipam)
      }
    }
  }

  /// Calls ADD in order. When it throws, `record` says which plugins are still owed a DEL.
  func add(_ record: inout AttachmentRecord, namespacePath: String, afterEach: (AttachmentRecord) -> Void)
    throws(CNIError)
  {
    for index in record.addedPlugins {
      do { record.result = try call(.add, plugin: index, record, namespacePath) } catch {
        // A plugin that hangs or is broken is likely to fail DEL too, and that must not keep the attachment around.
        _ = try? call(.delete, plugin: index, record, namespacePath, timeout: min(settings.pluginTimeout, .seconds(10)))
        record.addedPlugins.removeAll { $0 >= index }
        throw error
      }
      afterEach(record)
    }
  }

  /// Calls DEL in reverse order, also past failures. The plugins that failed stay in `record`.
  func delete(_ record: inout AttachmentRecord, namespacePath: String) throws(CNIError) {
    var failure: CNIError?
    if record.hasRestoredMasquerading, let plugin = record.list?.plugins.first(where: { $0.type == "bridge" }) {
      do {
        try masquerading(of: plugin, record, namespacePath, exists: false)
        record.hasRestoredMasquerading = false
      } catch {
        failure = CNIError(error)
      }
    }
    for index in record.addedPlugins.reversed() {
      do {
        _ = try call(.delete, plugin: index, record, namespacePath)
        record.addedPlugins.removeAll { $0 == index }
      } catch {
        failure = failure ?? error
      }
    }
    if let failure { throw failure }
  }

  /// Has `portmap` write its rules anew. Other plugins cannot be trusted to take a DEL under running tasks.
  func remapPorts(from old: AttachmentRecord, to new: AttachmentRecord, namespacePath: String) throws(CNIError) {
    for (index, plugin) in (old.list?.plugins ?? []).enumerated() where plugin.type == "portmap" {
      _ = try call(.delete, plugin: index, old, namespacePath)
      _ = try call(.add, plugin: index, new, namespacePath)
    }
  }

  /// Calls CHECK on every plugin, and has those that only write rules write them again if it fails.
  ///
  /// A failure that is in `known`, by plugin, is passed over, and one that remains is added to it. Some releases of the
  /// reference `portmap` fail every CHECK of a container without IPv6.
  func checkAndRestore(_ record: inout AttachmentRecord, namespacePath: String, known: inout [Int: CNIError]) -> (
    restored: Bool, failure: CNIError?
  ) {
    guard let list = record.list, list.allowsCheck else { return (false, nil) }
    var outcome: (restored: Bool, failure: CNIError?) = (false, nil)
    // In reverse, because a flush that the later plugins notice has also taken the masquerading of `bridge`.
    for (index, plugin) in list.plugins.enumerated().reversed() {
      let before = check(plugin: index, record, namespacePath)
      let isNew = before != nil && before != known[index]
      known[index] = before
      let writesOnlyRules = ["portmap", "firewall"].contains(plugin.type)
      let masquerades = plugin.type == "bridge" && plugin.config["ipMasq"] == true
      guard isNew || (masquerades && outcome.restored) else { continue }
      do {
        if writesOnlyRules {
          _ = try call(.add, plugin: index, record, namespacePath)
        } else if masquerades {
          record.hasRestoredMasquerading = true
          try masquerading(of: plugin, record, namespacePath, exists: true)
        }
        known[index] = check(plugin: index, record, namespacePath)
        if known[index] != before { outcome.restored = true }
        if isNew, !writesOnlyRules { outcome.failure = outcome.failure ?? known[index] }
      } catch {
        known[index] = nil
        outcome.failure = outcome.failure ?? CNIError(error)
      }
    }
    return outcome
  }

  private func check(plugin index: Int, _ record: AttachmentRecord, _ namespacePath: String) -> CNIError? {
    do { _ = try call(.check, plugin: index, record, namespacePath) } catch { return error }
    return nil
  }

  /// Adds or removes the `ipMasq` rules with the code of our `bridge`: the specification has no command for them alone.
  private func masquerading(
    of plugin: NetworkList.Plugin, _ record: AttachmentRecord, _ namespacePath: String, exists: Bool
  )
    throws
  {
    guard let config = record.list?.config(plugin.config.setting("prevResult", to: record.result)) else { return }
    try PluginProgram.setMasquerading(
      exists, config: config, environment: environment(variables(record, namespacePath)))
  }

  /// Calls GC on every plugin, also past failures.
  func collectGarbage(in list: NetworkList, keeping ids: [String]) throws(CNIError) {
    let valid: JSONValue = .array(ids.map { ["containerID": .string($0), "ifname": .string(containerInterface)] })
    var failure: CNIError?
    for plugin in list.plugins {
      let config = plugin.config.setting("cni.dev/valid-attachments", to: valid).setting(
        "cni.dev/attachments", to: valid)
      do { _ = try run(.collectGarbage, plugin.type, config, of: list) } catch { failure = failure ?? error }
    }
    if let failure { throw failure }
  }

  /// Throws if a plugin says that it cannot take an ADD.
  func status(of list: NetworkList) throws(CNIError) {
    for plugin in list.plugins where list.version >= CNICommand.status.since {
      _ = try run(.status, plugin.type, plugin.config, of: list, timeout: min(settings.pluginTimeout, .seconds(5)))
    }
  }

  private func call(
    _ command: CNICommand, plugin index: Int, _ record: AttachmentRecord, _ namespacePath: String,
    timeout: Duration? = nil
  ) throws(CNIError) -> JSONValue? {
    guard let list = record.list, list.plugins.indices.contains(index) else { return nil }
    let plugin = list.plugins[index]
    var config = plugin.config
    var runtime: [(String, JSONValue)] = []
    if config["capabilities"]?["portMappings"] == true, let ports = JSONValue.list(record.request.ports.map(\.json)) {
      runtime.append(("portMappings", ports))
    }
    if let addresses = JSONValue.list(record.request.addresses.map { .string(Self.text(of: $0, for: config)) }) {
      // Both are conventions of CNI. Plugins read `args` without declaring anything.
      if config["capabilities"]?["ips"] == true {
        runtime.append(("ips", addresses))
      } else {
        let arguments: JSONValue = config["args"] ?? [:]
        config = config.setting(
          "args", to: arguments.setting("cni", to: (arguments["cni"] ?? [:]).setting("ips", to: addresses)))
      }
    }
    if !runtime.isEmpty {
      config = config.setting("runtimeConfig", to: runtime.reduce([:] as JSONValue) { $0.setting($1.0, to: $1.1) })
    }
    if command == .add || list.version >= .v040 { config = config.setting("prevResult", to: record.result) }
    return try run(
      command, plugin.type, config, of: list, variables: variables(record, namespacePath), timeout: timeout)
  }

  /// The IPAM plugin `static` needs a prefix length, which is taken from the addresses in its configuration.
  private static func text(of address: IPAddress, for config: JSONValue) -> String {
    let known: [IPNetwork] = (config["ipam"]?["addresses"]?.arrayValue ?? []).compactMap {
      $0["address"]?.stringValue.flatMap { IPNetwork($0) }
    }
    return known.first { $0.contains(address) }.map { "\(address)/\($0.prefixLength)" } ?? "\(address)"
  }

  private func variables(_ record: AttachmentRecord, _ namespacePath: String) -> [String: String] {
    let arguments: [String] = record.request.arguments.filter { $0.key != "IgnoreUnknown" }.map { "\($0)=\($1)" }
    return [
      "CNI_CONTAINERID": record.id, "CNI_NETNS": namespacePath, "CNI_IFNAME": containerInterface,
      "CNI_ARGS": (["IgnoreUnknown=true"] + arguments.sorted()).joined(separator: ";"),
    ]
  }

  private func environment(_ variables: [String: String]) -> [String: String] {
    var environment = settings.environment
    for name in ["CNI_CONTAINERID", "CNI_NETNS", "CNI_IFNAME", "CNI_ARGS"] { environment[name] = variables[name] }
    environment["CNI_PATH"] = (settings.pluginPath + (bundledLinks().map { [$0] } ?? [])).joined(separator: ":")
    return environment
  }

  private func run(
    _ command: CNICommand, _ type: String, _ config: JSONValue, of list: NetworkList, variables: [String: String] = [:],
    timeout: Duration? = nil
  ) throws(CNIError) -> JSONValue? {
    do {
      return try PluginProcess(type: type, path: locate(type), timeout: timeout ?? settings.pluginTimeout)
        .call(command, config: list.config(config), environment: environment(variables))
    } catch {
      throw error.within("CNI network \"\(list.name)\"")
    }
  }

  /// A directory in which other plugins find ours, `host-local` above all.
  private func bundledLinks() -> String? {
    guard let bundledProgram else { return nil }
    let directory = settings.stateDirectory + "/plugins"
    for name in PluginProgram.names where (try? Files.readLink("\(directory)/\(name)")) != bundledProgram {
      try? Files.makeDirectories(directory, permissions: 0o700)
      if (try? Files.readLink("\(directory)/\(name)")).map({ $0 != bundledProgram }) == true {
        try? Files.remove("\(directory)/\(name)")
      }
      try? FileDescriptor.open(directory, .directory).makeSymbolicLink(name, to: bundledProgram)
    }
    return directory
  }
}
