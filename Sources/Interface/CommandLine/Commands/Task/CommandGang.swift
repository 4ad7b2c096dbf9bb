internal import Codec
internal import Model

/// `task run -nodes`: the command runs on several nodes as a gang. The member that is attached to the caller is its leader.
struct CommandGang {
  private let nodes: Int
  private let gpus: UInt64
  /// Gloo, NCCL and MPI listen on ports of their own choice, which no bridge can map. A single member needs no other node.
  private var needsHostNetwork: Bool { nodes > 1 }

  private static let portLabel: String = "rendezvous"

  /// Nil without `-nodes`.
  /// - Parameter namespace: nil if the caller may not read it. The servers then refuse what it forbids.
  init?(_ parsed: ParsedArguments, in namespace: Namespace?) throws(UsageError) {
    guard let nodes = try parsed.integer("nodes") else { return nil }
    guard (1...JobLimits.largestGang).contains(nodes) else {
      throw UsageError("flag -nodes needs a number from 1 to \(JobLimits.largestGang), not \(nodes)")
    }
    self.nodes = nodes
    gpus = try parsed.unsigned("gpus") ?? 0

    if needsHostNetwork, let namespace, !namespace.allowsHostNetwork {
      throw UsageError(
        "flag -nodes needs the host's network to connect the nodes, and namespace \"\(namespace.name)\" forbids it: "
          + "use another namespace, or a single node")
    }
  }

  /// `torchrun` takes the defaults of its flags from `PET_*`, and PyTorch Lightning reads the others. The command's arguments
  /// are literal, so they could not refer to the gang's variables.
  private var variables: [String: String] {
    let address: String = needsHostNetwork ? "${NOMAD_GANG_LEADER_IP}" : "127.0.0.1"
    let port: String = "${NOMAD_GANG_LEADER_PORT_\(Self.portLabel)}"
    let rank: String = "${NOMAD_GANG_RANK}"
    return [
      "PET_NNODES": String(nodes), "PET_NPROC_PER_NODE": String(max(gpus, 1)),
      "PET_MASTER_ADDR": address, "PET_MASTER_PORT": port, "PET_NODE_RANK": rank,
      "MASTER_ADDR": address, "MASTER_PORT": port, "NODE_RANK": rank,
    ]
  }

  /// Turns the job of one command into the gang.
  func expand(_ job: inout JSONObject, group: JSONObject, task: JSONObject) {
    var group: JSONObject = group
    var attached: JSONObject = task
    if needsHostNetwork {
      group["Networks"] = nil
      if var config = task["Config"]?.objectValue, config["image"] != nil {
        config["network_mode"] = "host"
        attached["Config"] = .object(config)
      }
    }

    var environment: JSONObject = task["Env"]?.objectValue ?? JSONObject()
    for (name, value) in variables where environment[name] == nil { environment[name] = .string(value) }
    attached["Env"] = .object(environment)

    var detached: JSONObject = attached
    detached["Meta"] = ["serai_dollar": "$"]
    detached["LogConfig"] = nil

    var workers: JSONObject = group
    workers["Name"] = "workers"
    workers["Count"] = .int(Int64(nodes - 1))
    workers["Tasks"] = .array([.object(detached)])

    var network: JSONObject = group["Networks"]?.arrayValue?.first?.objectValue ?? JSONObject()
    network["DynamicPorts"] = [["Label": .string(Self.portLabel)]]

    var leader: JSONObject = group
    leader["Leader"] = true
    leader["Networks"] = .array([.object(network)])
    leader["Tasks"] = .array([.object(attached)])

    job["Gang"] = true
    job["TaskGroups"] = .array(nodes > 1 ? [.object(leader), .object(workers)] : [.object(leader)])
    job["Constraints"] = [["Operand": "distinct_hosts", "RTarget": "true"]]
  }
}
