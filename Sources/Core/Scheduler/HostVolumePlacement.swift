public import Codec
public import Model
public import State

/// Finds the nodes that can have a dynamic host volume.
public enum HostVolumePlacement {
  /// No node can have the volume.
  public struct Failure: Error {
    /// How many nodes were ruled out for which reason.
    public let message: String
  }

  /// Chooses the node of a new volume.
  public static func node(for volume: DynamicHostVolume, state: StateReader, region: String) throws(Failure)
    -> Identifier
  {
    try nodes(for: [volume], asked: volume.nodeID.isNone ? nil : volume.nodeID, state: state, region: region)[0]
  }

  /// Returns the nodes that can have all these volumes of one namespace, and at least one. Nodes in the pool of jobs that name none
  /// come first, and then those with the fewest other volumes.
  /// - Parameter asked: the only node to consider. It may be one that takes no new allocations.
  static func nodes(for volumes: [DynamicHostVolume], asked: Identifier?, state: StateReader, region: String)
    throws(Failure) -> [Identifier]
  {
    let first = volumes[0]
    var counts: [Identifier: Int] = [:]
    var namesakes: Set<Identifier> = []
    for (_, other) in state.hostVolumes {
      counts[other.value.move?.target ?? other.value.nodeID, default: 0] += 1
      guard volumes.contains(where: { $0.name == other.value.name }) else { continue }
      namesakes.insert(other.value.nodeID)
      if let move = other.value.move { namesakes.formUnion([move.source, move.target]) }
    }

    // A volume is of use only on a node where the jobs of its namespace can run.
    let namespace = state.namespace(first.namespace)?.value
    let pools = namespace?.nodePoolConfiguration ?? NamespaceNodePoolConfiguration()
    let constraints =
      volumes.flatMap(\.constraints).map { NodeConstraint($0, region: region) }
      + (namespace?.neededAttributes ?? []).map(NodeConstraint.init(needing:))

    var comparison: OperandComparison = OperandComparison()
    func obstacle(to volume: DynamicHostVolume, on node: Node) -> String? {
      guard node.status == .ready, node.schedulingEligibility == .eligible || asked != nil else {
        return "not ready or not eligible"
      }
      // The volume's node may have changed its pool since. Its jobs have then either followed it or stayed in the old pool.
      let presentPool = volume.move.flatMap { state.node($0.source)?.value.nodePool } ?? volume.nodePool
      guard ["", NodeSelection.poolOfAllNodes, node.nodePool].contains(volume.nodePool) || node.nodePool == presentPool
      else {
        let names = Set([volume.nodePool, presentPool]).sorted().map { "\"\($0)\"" }
        return "not in node pool \(names.joined(separator: " or "))"
      }
      guard pools.allows(node.nodePool) || pools.allows(NodeSelection.poolOfAllNodes) else {
        return "in a node pool that the namespace \"\(volume.namespace)\" does not allow"
      }
      if namesakes.contains(node.id) || node.hostVolumes[volume.name]?.id.isEmpty == true {
        return "with a volume of this name"
      }
      // The node would drop its record of the other volume. Only `volume delete -force` leaves one that nobody wants.
      let mayBeWanted = volume.move != nil || state.restoredAt > 0
      if mayBeWanted, let other = node.hostVolumes[volume.name], other.id != volume.id.description {
        return "with an unrecorded volume of this name"
      }
      if !volume.pluginID.isEmpty, node.attributes[HostVolumeRPC.attribute(ofPlugin: volume.pluginID)] == nil {
        return "without the plugin \"\(volume.pluginID)\""
      }
      return constraints.first { !$0.holds(on: node, comparing: &comparison) }.map {
        "failing the constraint \($0.text)"
      }
    }
    func rank(_ node: Node) -> (pool: Int, volumes: Int) {
      (node.nodePool == pools.defaultPool ? 0 : 1, counts[node.id] ?? 0)
    }

    var reasons: [String: Int] = [:]
    var found: [Node] = []
    for (id, record) in state.nodes where asked ?? id == id {
      let node = record.value
      let obstacles = volumes.compactMap { obstacle(to: $0, on: node) }
      if let reason = obstacles.first ?? lackOfSpace(for: volumes, on: node, state) {
        reasons[reason, default: 0] += 1
      } else {
        found.append(node)
      }
    }
    if !found.isEmpty { return found.sorted { rank($0) < rank($1) }.map(\.id) }

    let lines: [String] = reasons.sorted { $0.key < $1.key }.map {
      "\($0.value) \($0.value == 1 ? "node" : "nodes") \($0.key)"
    }
    let none: String = asked.map { "no node has the id \($0)" } ?? "the cluster has no nodes"
    throw Failure(
      message: "could not place volume \"\(first.name)\": \(lines.isEmpty ? none : lines.joined(separator: ", "))")
  }

  /// Returns the reason why a node's disk cannot take these volumes; nil if it can.
  package static func lackOfSpace(for volumes: [DynamicHostVolume], on node: Node, _ state: StateReader) -> String? {
    guard let policy = DiskPolicy(of: node) else { return nil }

    let needed = volumes.reduce(0) { $0 + policy.spaceMB(of: $1) }
    guard needed > 0, let free = state.freeVolumeSpaceMB(on: node), free < needed else { return nil }
    return "without \(needed) MiB of free disk space"
  }
}
