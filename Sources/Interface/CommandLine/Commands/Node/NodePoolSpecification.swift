internal import Codec
internal import HCL
internal import Model

/// A node pool written down in a file: HCL with one `node_pool` block, or the API's JSON.
enum NodePoolSpecification {
  /// The one block of a file in HCL.
  private struct Document: Record {
    var pools: [NodePool] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "NodePools", &pools) }
  }

  /// - Parameter format: `hcl` or `json`; nil to go by the file's name, and then by what it begins with.
  /// - Throws: `CommandFailure` with the place of a mistake.
  static func parse(_ bytes: [UInt8], name: String, format: String?) throws -> NodePool {
    let what = "a node pool specification"
    let isJSON = format == "json" || (format == nil && name.hasSuffix(".json"))
    if isJSON {
      return try SpecificationFile.decode(
        NodePool.self, bytes, name: name, what: what, format: "json", schema: BlockSchema([]))
    }
    let document = try SpecificationFile.decode(
      Document.self, bytes, name: name, what: what, format: "hcl", schema: schema, isVersion1: false)
    guard let pool = document.pools.first, document.pools.count == 1 else {
      throw CommandFailure(
        "\(name) has \(document.pools.count) node_pool blocks, where one is asked for: `serai node pool init` writes an example"
      )
    }
    return pool
  }

  private static let schema = BlockSchema([
    many("node_pool", "NodePools") {
      BlockSchema(
        labels: ["Name"],
        [
          string("description", "Description"), stringMap("meta", "Meta"),
          duration("node_identity_ttl", "NodeIdentityTTL"),
          one("scheduler_config", "SchedulerConfiguration") {
            BlockSchema([
              string("scheduler_algorithm", "SchedulerAlgorithm"),
              bool("memory_oversubscription_enabled", "MemoryOversubscriptionEnabled"),
            ])
          },
        ])
    }
  ])

  /// What `node pool init` writes.
  static let exampleHCL = """
    # A set of nodes. Write it into the cluster with
    #   serai node pool apply pool.nomad.hcl
    # Nodes join it by `client { node_pool = "example" }`, jobs choose it by
    # `node_pool = "example"`.
    node_pool "example" {
      description = "An example of a node pool"

      # Key and value pairs for people.
      meta {
        owner = "someone"
      }

      # What the scheduler does differently here than the region's configuration
      # says.
      scheduler_config {
        # "binpack" fills one node after the other, "spread" uses all alike.
        scheduler_algorithm = "spread"

        # Whether tasks may use more memory than they reserve (memory_max).
        memory_oversubscription_enabled = false
      }
    }

    """

  static let exampleJSON = """
    {
      "Name": "example",
      "Description": "An example of a node pool",
      "Meta": {
        "owner": "someone"
      },
      "SchedulerConfiguration": {
        "SchedulerAlgorithm": "spread",
        "MemoryOversubscriptionEnabled": false
      }
    }

    """
}
