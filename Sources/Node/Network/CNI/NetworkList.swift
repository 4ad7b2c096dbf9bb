internal import CNIPlugins
internal import Codec
internal import Linux

/// A CNI network configuration: a name, and plugins to call in order.
struct NetworkList: Equatable, Sendable {
  struct Plugin: Equatable, Sendable {
    let type: String
    let config: JSONValue
  }

  let name: String
  let version: CNIVersion
  let plugins: [Plugin]
  private let disableCheck: Bool?
  private let disableGC: Bool?

  var allowsCheck: Bool { version >= CNICommand.check.since && disableCheck != true }

  /// GC releases whatever its caller does not know, including what another runtime or agent has attached to the same
  /// network. So it is only called where the configuration says `"disableGC": false`.
  var allowsGC: Bool { version >= CNICommand.collectGarbage.since && disableGC == false }

  /// From a list, or from the configuration of a single plugin. `further` gives the plugins kept in files of their own.
  init(_ value: ConfigValue, further: (_ network: String) throws(CNIError) -> [ConfigValue] = { _ in [] })
    throws(CNIError)
  {
    guard let name = try value["name"].string(), isValidIdentifier(name) else {
      throw value["name"].invalid("a network name; \(identifierRule)")
    }
    let offered: [String] = try value["cniVersions"].strings() + (value["cniVersion"].string().map { [$0] } ?? [])
    guard let version = offered.isEmpty ? .v010 : offered.compactMap(CNIVersion.init(rawValue:)).max() else {
      throw CNIError(
        .incompatibleVersion, "cniVersion \(quoted(offered.joined(separator: ", "))) is unknown: use 1.1.0 or earlier")
    }
    var configs: [ConfigValue] = [value]
    if value["plugins"].isPresent || !value["type"].isPresent {
      configs = try value["plugins"].map { $0 }
      if try value["loadOnlyInlinedPlugins"].bool() != true { configs += try further(name) }
    }
    guard !configs.isEmpty else { throw value["plugins"].invalid("at least one plugin") }
    plugins = try configs.map { config throws(CNIError) in
      let expectation = "the file name of a plugin"
      guard let type = try config["type"].parse(expectation, { $0.contains("/") ? nil : $0 }) else {
        throw config["type"].invalid(expectation)
      }
      return Plugin(type: type, config: config.json)
    }
    func flag(_ key: String) throws(CNIError) -> Bool? {
      if let text = value[key].json.stringValue, let flag = Bool(text.lowercased()) { return flag }
      return try value[key].bool()
    }
    self.name = name
    self.version = version
    disableCheck = try flag("disableCheck")
    disableGC = try flag("disableGC")
  }

  /// A plugin's configuration with the network's name and version.
  func config(_ plugin: JSONValue) -> JSONValue {
    plugin.setting("name", to: .string(name)).setting("cniVersion", to: .string(version.rawValue))
  }

  var json: JSONValue {
    .members([
      "name": .string(name), "cniVersion": .string(version.rawValue), "disableCheck": disableCheck.map(JSONValue.bool),
      "disableGC": disableGC.map(JSONValue.bool), "plugins": .array(plugins.map(\.config)),
    ])
  }
}

/// The networks that the files in a directory define.
struct NetworkCatalog {
  private(set) var networks: [String: NetworkList] = [:]
  /// By file name.
  private(set) var problems: [String: String] = [:]
  private let directory: String

  /// Of two files that define the same name, the first in alphabetical order counts.
  init(directory: String) {
    self.directory = directory
    for file in Self.files(in: directory, endingIn: [".conflist", ".conf", ".json"]) {
      do {
        let list = try NetworkList(Self.read("\(directory)/\(file)")) { network throws(CNIError) in
          try Self.files(in: "\(directory)/\(network)", endingIn: [".conf"]).map { name throws(CNIError) in
            try Self.read("\(directory)/\(network)/\(name)")
          }
        }
        if networks[list.name] == nil {
          networks[list.name] = list
        } else {
          problems[file] = "\(directory)/\(file) is ignored: an earlier file defines the network \"\(list.name)\""
        }
      } catch {
        problems[file] = "\(directory)/\(file): \(error)"
      }
    }
  }

  func network(named name: String) throws(CNIError) -> NetworkList {
    if let list = networks[name] { return list }
    let unreadable = problems.values.sorted().prefix(3).map { "; \($0)" }.joined()
    throw CNIError(
      .invalidConfiguration,
      "no file in \(directory) defines the CNI network \(quoted(name)): add a .conflist\(unreadable)")
  }

  private static func files(in directory: String, endingIn suffixes: [String]) -> [String] {
    let names: [String] = ((try? FileDescriptor.open(directory, .directory).entries()) ?? []).map(\.name)
    return names.filter {
      suffixes.contains(where: $0.hasSuffix) && (try? FileStatus.of("\(directory)/\($0)"))?.kind == .regular
    }
    .sorted()
  }

  private static func read(_ path: String) throws(CNIError) -> ConfigValue {
    try ConfigValue(parsing: withCNIError { try Files.read(path, limit: 1 << 20) }, name: "the file")
  }
}
