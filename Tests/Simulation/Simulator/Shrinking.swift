import Promises

extension Simulator {
  /// The smallest plan found that still fails: fewer faults, clients and kinds of bad luck.
  public static func shrink(_ plan: Plan, bug: ShellBug? = nil) -> Plan {
    var best = plan
    /// The sentence without its numbers: shrinking is not to wander off to another failure.
    func kind(_ plan: Plan) -> String? {
      Simulator(plan, bug: bug).run().failure.map { String($0.filter { !$0.isNumber }.prefix(24)) }
    }
    let wanted = kind(plan)
    func fails(_ candidate: Plan) -> Bool { wanted != nil && kind(candidate) == wanted }
    func attempt(_ change: (inout Plan) -> Void) {
      var candidate = best
      change(&candidate)
      if fails(candidate) { best = candidate }
    }
    best.faults = plan.faults.shrunk { faults in
      var candidate: Plan = plan
      candidate.faults = faults
      return fails(candidate)
    }
    attempt { $0.lost = 0 }
    attempt { $0.doubled = 0 }
    attempt { $0.late = 0 }
    attempt { $0.restoresStates = false }
    attempt { $0.changesACLs = false }
    while best.clients > 1 {
      var candidate = best
      candidate.clients -= 1
      guard fails(candidate) else { break }
      best = candidate
    }
    if let last = best.faults.last { attempt { $0.duration = last.at + 500_000_000 } }
    return best
  }
}
