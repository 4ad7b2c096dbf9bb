internal import Drivers
package import Lifecycle
internal import Log
internal import Model
internal import Workload

/// Keeps secrets out of what an allocation reports.
///
/// Errors quote the fields of a task after interpolation, and go on to events, health, notifications and the agent's log, whose
/// readers may not read variables. Only the node knows the values, so it removes them where a text enters the allocation's
/// state: in the inputs of its machine, and in the outcomes of its checks.
extension AllocationRunner {
  package func redacted(_ text: String, of name: String) -> String { redaction(for: name)(text) }

  /// The same for all that an input would put into an event.
  package func redacted(_ input: AllocationMachine.Input) -> AllocationMachine.Input {
    if case .setUpFailed(let problem) = input { return .setUpFailed(redacted(problem, of: "")) }
    guard case .task(let name, let input) = input else { return input }
    func cleaned(_ event: TaskEvent) -> TaskEvent {
      let redacted = redaction(for: name)
      var event = event
      event.displayMessage = redacted(event.displayMessage)
      event.details = event.details.mapValues(redacted)
      return event
    }
    switch input {
    case .setUpFailed(let event): return .task(name, .setUpFailed(cleaned(event)))
    case .setUpFailedForNow(let event): return .task(name, .setUpFailedForNow(cleaned(event)))
    case .preparation(.failed(let event, let isTemporary)):
      return .task(name, .preparation(.failed(cleaned(event), isTemporary: isTemporary)))
    case .report(let event): return .task(name, .report(cleaned(event)))
    case .kill(let event, let fails): return .task(name, .kill(event: event.map(cleaned), fails: fails))
    case .startFailed(var error):
      error.message = redacted(error.message, of: name)
      return .task(name, .startFailed(error))
    case .exited(var outcome) where !outcome.message.isEmpty:
      outcome.message = redacted(outcome.message, of: name)
      return .task(name, .exited(outcome))
    default: return .task(name, input)
    }
  }

  /// - Parameter name: empty for all tasks.
  private func redaction(for name: String) -> (String) -> String {
    var secrets: [String] = []
    var publicTexts: [String] = []

    for task in plan.group.tasks where name.isEmpty || task.name == name {
      let results = results(of: task.name)
      let variables = results.secretVariables.merging(tokens(of: task.name)) { fromTemplate, _ in fromTemplate }
      if variables.isEmpty && results.secretValues.isEmpty { continue }

      // A script check of the group is interpolated in the task that runs it.
      let scripts = plan.group.services.flatMap(\.checks).flatMap { [$0.command] + $0.args }
      let texts = task.interpolatedTexts + scripts

      // An error can quote only the variables that the job names. Hiding the others too, such as LOG_LEVEL=error, would
      // garble messages.
      secrets += Set(texts.flatMap(Interpolation.names)).compactMap { variables[$0] }
      secrets += results.secretValues.values
      publicTexts += texts + task.templates.compactMap(\.embeddedTmpl) + [task.name]
    }

    let redactor = SecretRedactor(secrets: secrets.map { Array($0.utf8) }, publicTexts: publicTexts)
    return { URLCredentials.redacted(in: redactor($0)) }
  }

  /// The variables that hold a task's identities and its tokens for Vault and Consul.
  private func tokens(of name: String) -> [String: String] {
    let variables = hooks.of(name).filter { $0.variableOrigin == .credentials }.flatMap { $0.variables }
    return Dictionary(variables.filter { $0.key.contains("_TOKEN") }) { first, _ in first }
  }
}
