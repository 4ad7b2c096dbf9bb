internal import Codec
internal import HCL
internal import Model

/// A quota written down in a file: HCL, or the API's JSON.
enum QuotaSpecification {
  static let example: String = """
    name        = "small"
    description = "What one team may use"

    # One block for each region. An amount that is left out, or 0, is not limited.
    limit {
      region = "global"

      region_limit {
        cpu    = 4000 # MHz
        memory = 4096 # MB

        device "nvidia/gpu" {
          count = 1
        }

        storage {
          variables    = 10 # MB
          host_volumes = "100 GiB"
        }
      }
    }

    """

  /// - Parameter format: as for `SpecificationFile.decode`.
  static func parse(_ bytes: [UInt8], name: String, format: String?) throws -> QuotaSpec {
    let what: String = "a quota specification"
    let value: JSONValue = try SpecificationFile.decode(
      JSONValue.self, bytes, name: name, what: what, format: format, schema: schema)
    // `quota inspect` prints it under "Spec".
    let json: [UInt8] = try JSON.encode(inMegabytes(value["Spec"] ?? value))
    if let key = SpecificationFile.unknownKeys(of: QuotaSpec.self, in: json).first {
      throw CommandFailure("\(name) is not \(what): there is no field \(key)")
    }
    return try CommandFailure.wrapping("\(name) is not \(what)") { try JSON.decode(QuotaSpec.self, from: json) }
  }

  /// Storage is a number of MB, or a size with a unit. Nomad's example in JSON leaves "MB" out of its keys.
  private static func inMegabytes(_ value: JSONValue) throws -> JSONValue {
    if let elements = value.arrayValue { return .array(try elements.map(inMegabytes)) }
    guard var object = value.objectValue else { return value }
    for (key, member) in object.members {
      guard ["Variables", "HostVolumes", "Jobs"].contains(key) else {
        object[key] = try inMegabytes(member)
        continue
      }
      let text: String = member.stringValue ?? JSON.text(member)
      guard let size = Int64(text) ?? ByteSize.parse(text).map({ $0 > 0 ? ($0 - 1) >> 20 + 1 : $0 }) else {
        throw CommandFailure("storage has \"\(text)\": write a number of MB, or a size such as \"10 GiB\"")
      }
      (object[key], object[key + "MB"]) = (nil, .int(size))
    }
    return .object(object)
  }

  private static let amounts: [SchemaItem] = [
    int("cpu", "CPU"), int("cores", "Cores"), int("memory", "MemoryMB"), int("memory_max", "MemoryMaxMB"),
    int("secrets", "SecretsMB"), int("disk", "DiskMB"), int("ports", "Ports"), int("allocations", "Allocations"),
    many("device", "Devices") { BlockSchema(labels: ["Name"], [int("count", "Count", required: true)]) },
  ]

  private static let regionLimit: BlockSchema = BlockSchema(
    amounts + [
      one("storage", "Storage") {
        BlockSchema([
          string("variables", "Variables"), string("host_volumes", "HostVolumes"), string("jobs", "Jobs"),
          int("objects", "Objects"),
        ])
      },
      many("node_pool", "NodePools") { BlockSchema(labels: ["NodePool"], amounts) },
    ])

  private static let schema: BlockSchema = BlockSchema([
    string("name", "Name", required: true), string("description", "Description"),
    many("limit", "Limits") {
      BlockSchema([
        string("region", "Region", required: true), int("variables_limit", "VariablesLimit"),
        one("region_limit", "RegionLimit") { regionLimit },
      ])
    },
  ])
}
