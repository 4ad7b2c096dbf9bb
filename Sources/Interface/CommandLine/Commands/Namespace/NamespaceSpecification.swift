internal import Codec
internal import HCL
internal import Model

/// A namespace written down in a file: HCL, or the API's JSON.
struct NamespaceSpecification {
  /// Only what the file says.
  let written: Namespace
  /// The names in JSON of the fields that the file has, in lower case.
  private let givenFields: Set<String>

  /// - Parameter format: `hcl` or `json`; nil to go by the file's name, and then by what it begins with.
  /// - Throws: `CommandFailure` with the place of a mistake.
  static func parse(_ bytes: [UInt8], name: String, format: String?) throws -> NamespaceSpecification {
    let namespace = try SpecificationFile.decode(
      Namespace.self, bytes, name: name, what: "a namespace specification", format: format, schema: schema)
    guard !namespace.name.isEmpty else {
      throw CommandFailure("\(name) does not say what the namespace is called: give it a name")
    }

    // A file that is no JSON is HCL, whose schema has refused these blocks.
    if let json = try? JSON.decode(JSONValue.self, from: bytes), let refusal = Namespace.refusalOfExtraClaims(in: json)
    {
      throw CommandFailure("\(name): \(refusal)")
    }

    // A misspelt restriction would leave the namespace open. Nomad's API adds `Hash` to each namespace that it returns.
    if let key = SpecificationFile.unknownKeys(of: Namespace.self, in: bytes).first(where: { $0 != "Hash" }) {
      throw CommandFailure("\(name): a namespace has no field \(key); correct or remove it")
    }

    let fields = try SpecificationFile.decode(
      JSONObject.self, bytes, name: name, what: "a namespace specification", format: format, schema: schema)
    return NamespaceSpecification(written: namespace, givenFields: Set(fields.members.map { $0.key.lowercased() }))
  }

  /// Returns the namespace that this file makes of `old`, and the options that it has from there.
  ///
  /// A restriction that the file leaves out stays, so that an older file cannot remove one unnoticed.
  func applied(to old: Namespace?) -> (namespace: Namespace, keptOptions: [String]) {
    var namespace = written
    var keptOptions: [String] = []

    func keep<Value: Equatable>(_ path: WritableKeyPath<Namespace, Value>, _ field: String, option: String) {
      guard let old, !givenFields.contains(field.lowercased()), old[keyPath: path] != written[keyPath: path] else {
        return
      }
      namespace[keyPath: path] = old[keyPath: path]
      keptOptions.append(option)
    }

    keep(\.quota, "Quota", option: "quota")
    keep(\.capabilities, "Capabilities", option: "capabilities")
    keep(\.nodePoolConfiguration, "NodePoolConfiguration", option: "node_pool_config")
    keep(\.isolation, "Isolation", option: "isolation")
    keep(\.serviceNames, "ServiceNames", option: "service_names")
    keep(\.networkPolicy, "NetworkPolicy", option: "network_policy")
    keep(\.maxPriority, "MaxPriority", option: "max_priority")
    keep(\.trafficLimits, "TrafficLimits", option: "traffic_limits")
    return (namespace, keptOptions)
  }

  private static let schema = BlockSchema([
    string("name", "Name", required: true), string("description", "Description"), string("quota", "Quota"),
    stringMap("meta", "Meta"), string("isolation", "Isolation"), strings("service_names", "ServiceNames"),
    int("max_priority", "MaxPriority"), bool("preempt_other_namespaces", "PreemptOtherNamespaces"),
    many("network_policy", "NetworkPolicy") {
      BlockSchema([string("default", "Default", required: true), strings("egress", "Egress")])
    },
    one("capabilities", "Capabilities") {
      BlockSchema([
        strings("enabled_task_drivers", "EnabledTaskDrivers"), strings("disabled_task_drivers", "DisabledTaskDrivers"),
        strings("enabled_network_modes", "EnabledNetworkModes"),
        strings("disabled_network_modes", "DisabledNetworkModes"),
      ])
    },
    one("traffic_limits", "TrafficLimits") {
      BlockSchema([
        int("disk_read_mb", "DiskReadMB"), int("disk_write_mb", "DiskWriteMB"), int("disk_read_iops", "DiskReadIOPS"),
        int("disk_write_iops", "DiskWriteIOPS"), int("connections", "Connections"),
      ])
    },
    one("node_pool_config", "NodePoolConfiguration") {
      BlockSchema([string("default", "Default"), strings("allowed", "Allowed"), strings("denied", "Denied")])
    },
  ]) { object, reshaping in
    // HCL 1 would merge two blocks, and an "allow" would win unseen.
    guard let policies = object["NetworkPolicy"]?.arrayValue else { return }
    if policies.count > 1 { reshaping.errors.append(("Duplicate network_policy block", "A namespace has only one.")) }
    object["NetworkPolicy"] = policies.first
  }
}
