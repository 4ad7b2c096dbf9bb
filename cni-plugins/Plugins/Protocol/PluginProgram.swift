package import Codec
internal import Glibc
internal import Linux

/// The operations of the CNI specification.
protocol Plugin {
  init(_ call: Invocation)
  func add() throws -> JSONValue
  /// Succeeds for what is already gone, and for a configuration that ADD refuses.
  func delete() throws
  func check() throws
  func collectGarbage() throws
  func status() throws
}

/// `serai-cni`: one program that acts as the plugin whose name it is started under.
public enum PluginProgram {
  /// The names of the plugins.
  public static let names: [String] = ["bridge", "firewall", "host-local", "loopback", "portmap"]
  /// The release of the reference plugins whose configuration these follow. Nomad's bridge mode asks for 0.4.0 or later.
  public static let version: String = "v1.6.0"

  static func plugin(named name: String) -> (any Plugin.Type)? {
    switch name {
    case "bridge": BridgePlugin.self
    case "firewall": FirewallPlugin.self
    case "host-local": HostLocalPlugin.self
    case "loopback": LoopbackPlugin.self
    case "portmap": PortMapPlugin.self
    default: nil
    }
  }

  /// Runs the program and returns its exit status.
  public static func run(_ arguments: [String]) -> Int32 {
    let name = String(arguments.first?.split(separator: "/").last ?? "")
    let environment = processEnvironment()
    guard environment["CNI_COMMAND", default: ""].isEmpty else {
      let input: [UInt8] = (try? FileDescriptor.duplicate(of: 0).readAll()) ?? []
      let (output, status) = respond(as: name, environment: environment, input: input)
      if let output { print(JSON.text(output, pretty: true)) }
      return status
    }
    if names.contains(name) {
      // Nomad takes the version from the last word of the first line.
      let versions = CNIVersion.supported.map(\.rawValue).joined(separator: ", ")
      report("CNI \(name) plugin \(version)\nCNI protocol versions supported: \(versions)")
      return 0
    }
    let isRelay: Bool = arguments.count > 3 && arguments[1] == "relay"
    guard isRelay || arguments.count == 3 && arguments[1] == "install" else {
      report(
        "Usage: serai-cni install DIRECTORY\n\nLinks \(names.joined(separator: ", ")) in DIRECTORY to this program.")
      return 2
    }
    do {
      try isRelay ? PortRelay.run(lock: arguments[2], ports: Array(arguments[3...])) : install(in: arguments[2])
    } catch {
      report("serai-cni: \(error)")
      return 1
    }
    return 0
  }

  /// What a plugin prints, and its exit status. Under another name than a plugin's, the configuration's `type` decides.
  package static func respond(as name: String, environment: [String: String], input: [UInt8]) -> (
    output: JSONValue?, status: Int32
  ) {
    let config = Result { () throws(CNIError) in try ConfigValue(parsing: input, name: "the network configuration") }
    let version = (try? config.get()["cniVersion"].string()) ?? CNIVersion.v110.rawValue
    do {
      let text = environment["CNI_COMMAND"] ?? ""
      guard let command = CNICommand(rawValue: text) else {
        throw CNIError(
          .invalidEnvironment, "CNI_COMMAND \(quoted(text)) is unknown: use ADD, DEL, CHECK, GC, STATUS or VERSION")
      }
      if command == .version {
        let versions: [JSONValue] = CNIVersion.supported.map { .string($0.rawValue) }
        return (["cniVersion": .string(version), "supportedVersions": .array(versions)], 0)
      }
      let call = try Invocation(command: command, environment: environment, config: config.get())
      guard let type = try plugin(named: name) ?? plugin(named: call.config["type"].string() ?? "") else {
        throw call.config["type"].invalid("one of \(names.joined(separator: ", "))")
      }
      return (try perform(command, with: type.init(call)), 0)
    } catch {
      return (CNIError(error).json(version: version), 1)
    }
  }

  static func perform(_ command: CNICommand, with plugin: any Plugin) throws -> JSONValue? {
    switch command {
    case .add: return try plugin.add()
    case .delete: try plugin.delete()
    case .check: try plugin.check()
    case .collectGarbage: try plugin.collectGarbage()
    case .status: try plugin.status()
    case .version: break
    }
    return nil
  }

  /// Adds or removes only the `ipMasq` rules of `bridge`. Takes the input of DEL.
  package static func setMasquerading(_ exists: Bool, config: JSONValue, environment: [String: String]) throws {
    let plugin = BridgePlugin(try Invocation(command: .delete, environment: environment, config: ConfigValue(config)))
    if exists { try plugin.masquerade(plugin.ownAddresses()) } else { try plugin.stopMasquerading() }
  }

  /// Whether two paths lead to the same program.
  static func isSameFile(_ path: String, _ otherPath: String) -> Bool {
    guard let one = try? FileStatus.of(path), let other = try? FileStatus.of(otherPath) else { return false }
    return (one.device, one.inode) == (other.device, other.inode)
  }

  /// Makes the links, or none if that would replace another program.
  private static func install(in directory: String) throws {
    let program = try Files.readLink("/proc/self/exe") ?? ""
    for path in names.map({ "\(directory)/\($0)" }) where (try? FileStatus.of(path, followLink: false)) != nil {
      guard try Files.readLink(path)?.hasSuffix("serai-cni") == true else {
        throw CNIError(.other, "\(path) is another program: remove it or choose another directory")
      }
    }
    try Files.makeDirectories(directory)
    let folder = try FileDescriptor.open(directory, .directory)
    for name in names {
      try Files.remove("\(directory)/.\(name).new")
      try folder.makeSymbolicLink(".\(name).new", to: program)
      try Files.rename("\(directory)/.\(name).new", to: "\(directory)/\(name)")
    }
  }

  private static func report(_ text: String) { try? FileDescriptor.duplicate(of: 2).writeAll(Array("\(text)\n".utf8)) }
}

/// The environment that this process was started with.
package func processEnvironment() -> [String: String] {
  var variables: [String: String] = [:]
  var entry = environ
  while let line = entry.pointee {
    let parts = String(cString: line).utf8.split(
      separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
    if parts.count == 2 { variables[String(Substring(parts[0]))] = String(Substring(parts[1])) }
    entry += 1
  }
  return variables
}
