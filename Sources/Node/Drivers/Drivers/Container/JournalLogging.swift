public import Codec

/// A container's `logging { type = "journald" }`: its output is also sent to the host's journal.
public struct JournalLogging: Equatable, Sendable {
  /// The `tag` option; nil for the container's short id.
  var tag: String?
  /// The names of the options that have no effect.
  var unusedOptions: [String] = []

  /// Reads the `logging` blocks; nil when they name another logging driver.
  init?(_ decoder: inout ConfigDecoder) {
    var options: [String: String]?
    decoder.eachBlock("logging") { block in
      let (type, driver) = (block.text("type"), block.text("driver"))
      let given: [String: String] = (block.map("config") ?? [:]).merging(block.map("options") ?? [:]) { $1 }
      if (type ?? driver) == "journald" { options = given }
    }
    guard let options else { return nil }
    tag = options["tag"]
    unusedOptions = options.keys.filter { $0 != "tag" }.sorted()
  }

  /// Reads a task's interpolated `config`; nil when it does not ask for the journal.
  public init?(config: JSONObject) {
    var decoder: ConfigDecoder = ConfigDecoder(driver: "docker", config: config)
    self.init(&decoder)
  }

  /// The journal fields of every line, under the names that Docker uses.
  public func fields(allocation: Identifier, task: String, image: String) -> [String: String] {
    let name: String = "\(task)-\(allocation)"
    let id: String = String(allocation.description.filter { $0 != "-" }.prefix(12))
    var tag: String = tag ?? id
    for (variable, value) in [("Name", name), ("ID", id), ("ImageName", image)] {
      tag = tag.replacing("{{.\(variable)}}", with: value).replacing("{{ .\(variable) }}", with: value)
    }
    return [
      "CONTAINER_ID": id, "CONTAINER_NAME": name, "CONTAINER_TAG": tag, "IMAGE_NAME": image, "SYSLOG_IDENTIFIER": tag,
    ]
  }
}
