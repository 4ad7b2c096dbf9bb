import Codec
import Model
import State

extension SchedulingRun {
  /// The `NOMAD_GANG_*` variables that all placements of the plan share; none unless every rank has a member.
  func gangVariables(of job: Job, beside allocations: [Shared<StoredAllocation>]) -> [String: String] {
    guard let size = job.gangSize, size > 0, !plan.placements.isEmpty, !isProbe else { return [:] }
    typealias Member = (ip: String, ports: [PortMapping])
    var byRank: [Int: Member] = [:]
    func add(_ group: String, _ index: Int, on node: Identifier, _ ports: [PortMapping]) {
      guard index < job.group(named: group)?.count ?? 0 else { return }
      let ip: String? = ports.first?.hostIP ?? state.node(node)?.value.attributes["unique.network.ip-address"]
      byRank[job.rank(ofGroup: group, index: index)] = (ip ?? "", ports)
    }
    for old in allocations.map(\.value).sorted(by: { $0.createIndex < $1.createIndex }) where !old.isServerTerminal {
      add(old.groupName, Int(old.nameIndex), on: old.nodeID, old.ports)
    }
    for new in plan.placements where new.jobVersion == nil {
      add(job.taskGroups[new.group].name, new.nameIndex, on: plan.nodes[new.node], new.ports)
    }
    let members: [Member] = (0..<size).compactMap { byRank[$0] }
    guard members.count == size else { return [:] }
    var values: [String: [String]] = [
      "SIZE": [String(size)], "IPS": members.map(\.ip), "LEADER_IP": [members[0].ip],
      "ID": [(job.gang == true ? plan.placements[0].id.description : String(job.createIndex ?? 0))],
    ]
    for port in members[0].ports { values["LEADER_PORT_" + port.label] = [String(port.value)] }
    for port in members.flatMap(\.ports) {
      let host: String = port.hostIP.contains(":") ? "[\(port.hostIP)]" : port.hostIP
      values["ADDRS_" + port.label, default: []].append("\(host):\(port.value)")
    }
    return Dictionary(
      values.map { (JobTask.variableName("NOMAD_GANG_" + $0), $1.joined(separator: ",")) }, uniquingKeysWith: min)
  }
}
