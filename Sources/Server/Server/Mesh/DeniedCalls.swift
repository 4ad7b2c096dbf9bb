internal import Codec
internal import Model
internal import State

extension JobAdmission {
  /// Names the upstreams, and the services behind ingress gateways, that the intentions keep a job from calling.
  func deniedCalls(of job: Job) -> [String] {
    let state: StateReader = reader
    var found: [String] = []
    for group in job.taskGroups {
      for service in group.services {
        for callee in Set(service.callees).sorted() where found.count < JobLimits.maximumReportedProblems {
          guard let command = commandThatAllows(service.name, toCall: callee, state) else { continue }
          found.append(
            "group \"\(group.name)\" > service \"\(service.name)\": no intention allows it to call \"\(callee)\", so its "
              + "connections are refused; allow them with `\(command)`")
        }
      }
    }
    return found
  }

  /// Nil if the call is allowed, and for names that only a node can complete.
  private func commandThatAllows(_ source: String, toCall destination: String, _ state: StateReader) -> String? {
    guard ServiceIdentity.isValidName(source), ServiceIdentity.isValidName(destination) else { return nil }
    // `uses` has allowed it.
    if PrivateName(parsing: destination) != nil { return nil }

    let matching: [Intention] = [source, Intention.wildcard].flatMap { caller in
      [destination, Intention.wildcard].compactMap { state.intention(from: caller, to: $0) }
    }
    let decision = IntentionDecision(
      from: source, to: destination, by: matching, allowsByDefault: configuration.allowsCallsByDefault)
    if decision.isAllowed { return nil }
    let replaces: Bool = state.intention(from: source, to: destination) != nil
    return "serai intention create \(replaces ? "-replace " : "")\(source) \(destination)"
  }
}
