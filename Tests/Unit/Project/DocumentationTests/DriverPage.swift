import Codec
import Drivers
import Model

/// The reference page of the built-in drivers. A section is named after the drivers whose `config` has its keys, or
/// `plugin <driver>` for the node's options.
struct DriverPage {
  private(set) var paragraphs: [String]
  /// Where the meanings and the code disagree.
  private(set) var problems: [String] = []

  init(_ meanings: Meanings) {
    paragraphs = [meanings.introduction]
    let read = Self.keysRead()
    for (owner, keys) in read.sorted(by: { $0.key < $1.key }) {
      let described = meanings.sections.filter { $0.keys.contains(owner) }.flatMap(\.names)
      problems += Meanings.mismatches(described, keys, in: owner)
    }
    for section in meanings.sections {
      problems += section.keys.filter { read[$0] == nil }.map { "there is no driver \($0)" }
      let drivers = section.keys.map { "`\($0.trimmingPrefix("plugin "))`" }.joined(separator: ", ")
      let rows = section.rows.map { [$0.title, $0.type ?? "", $0.statedDefault ?? "", $0.text] }
      paragraphs += ["## \(section.keys[0].hasPrefix("plugin ") ? "Node" : "Task") options of \(drivers)"]
      paragraphs += section.paragraphs + [Reference.table(["name", "type", "default", "meaning"], rows)]
    }
  }

  private static func keysRead() -> [String: [String]] {
    // A driver answers an unknown option with the list of those that it has read.
    let unknown: JSONObject = ["?": true]
    var keys: [String: [String]] = [:]
    for driver in ["exec", "java", "qemu", "raw_exec", "docker", "podman"] {
      let problem =
        switch driver {
        case "raw_exec": RawExecDriver.Settings(plugin: unknown, isEnabled: true).problem
        case "docker", "podman": ContainerSettings(driver: driver, plugin: unknown).problem
        default: IsolationSettings(driver: driver, plugin: unknown, profiles: [:]).problem
        }
      keys[driver] = DriverConfig.keys(of: driver) ?? []
      keys["plugin " + driver] =
        problem?.firstMatch(of: /\(keys: (.*)\)/)?.1.split(separator: ", ").map(String.init) ?? []
    }
    return keys
  }
}
