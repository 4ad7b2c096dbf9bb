import Autoscaler
import Codec
import Model
import State

/// What must hold of the autoscaler.
extension AutoscalerSimulation {
  func checkDecision(from: Int, to count: Int, _ policy: String, _ leader: Leader, _ before: StateReader) {
    let what: String = "\(policy) scaled from \(from) to \(count)"
    check(limits.contains(count), "\(what), outside of \(limits)")
    check(leader.hadData[policy] == true || !limits.contains(from), "\(what) without data")
    if let last = lastScaled[policy] {
      let tolerance: Nanoseconds = Self.largestSkew + Self.largestSkew
      check(time - last >= cooldown - tolerance, "\(what) after \(time - last) of a cooldown of \(cooldown)")
    }
    if policy == "pool" {
      check(before.clusterScaling(policy)?.operation == nil, "\(what) during another operation")
    } else {
      check(before.latestDeployment(ofJob: Self.job)?.value.isActive != true, "\(what) during a deployment")
    }
  }

  func checkIssue(of command: Command) {
    guard case .terminate(_, let instance) = command, let node = nodes.first(where: { $0.name == instance }) else {
      return
    }
    check(
      node.lastDrain?.status == .complete && node.schedulingEligibility == .ineligible,
      "\(instance) is terminated without being drained")
  }

  /// Long after the last fault, both targets fit the load and nothing is half done.
  func checkAtRest() {
    let needed: Int = Int((load / Self.loadPerInstance).rounded(.up))
    let expected: Int = min(max(needed, limits.lowerBound), limits.upperBound)
    check(groupCount == expected, "the group has \(groupCount) instances, and needs \(expected)")
    check(size == expected, "the pool has \(size) machines, and needs \(expected)")
    check(state.reader.clusterScaling("pool")?.operation == nil, "an operation is unfinished")
    for node in nodes where machines.contains(node.name) {
      check(node.schedulingEligibility == .eligible, "\(node.name) is left ineligible")
    }
  }
}
