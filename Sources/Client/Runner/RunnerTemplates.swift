internal import Codec
internal import Drivers
internal import Model

/// What happens when what a template was made of has changed.
extension AllocationRunner {
  func watchTemplates(_ watch: TemplateWatch, of name: String) {
    templateWatches.removeValue(forKey: name)?.cancel()
    guard watch.isNeeded else { return }
    templateWatches[name] = Task { [weak self] in
      var watch = watch
      await watch.run { [weak self] batch in
        await self?.templatesWritten(batch, of: name)
      } failed: { [weak self] problem in
        await self?.report(.templateFailure(problem, at: Moment.now.wall), of: name)
      }
    }
  }

  /// Reads what the `env` templates gave a task that an earlier agent started, before its services are planned.
  func restoreTemplateVariables(of name: String, pid: Int) async {
    guard let task = task(name), task.templates.contains(where: { $0.envvars == true }) else { return }
    restoreSecrets(of: task, pid: pid)
    templateVariables[name] = await preparation(of: task)?.writtenVariables()
  }

  /// Goes on with the templates of a task that ran while no agent did: what has changed meanwhile is dealt with now.
  func resumeTemplates(of name: String) async {
    guard let task = task(name), !task.templates.isEmpty else { return }
    if let pid = handles[name]?.pid { restoreSecrets(of: task, pid: pid) }
    guard let preparation = preparation(of: task) else { return }
    let digests = machine.members[name]?.machine.templateDigests ?? [:]
    watchTemplates(TemplateWatch(preparation: preparation, digests: digests), of: name)
    if templateVariables[name] == nil { templateVariables[name] = await preparation.writtenVariables() }
  }

  private func restoreSecrets(of task: JobTask, pid: Int) {
    guard secrets[task.name] == nil, context.drivers[task.driver]?.capabilities.isolation == .image else { return }
    // A task that an agent of an earlier version has started has a directory there.
    secrets[task.name] = try? SecretsMount(ofRunning: pid)
  }

  func templatesWritten(_ batch: TemplateWatch.Batch, of name: String) async {
    machine.members[name]?.machine.templateDigests = batch.digests
    if !isDestroyed { store() }
    for change in batch.changes { await templateChanged(change, of: name) }
  }

  /// Runs the change scripts with `run_on_first_render` in a task that has just started.
  func runFirstRenderScripts(of task: JobTask) {
    let templates = task.templates.filter { $0.changeMode == "script" && $0.changeScript?.runOnFirstRender == true }
    if templates.isEmpty { return }
    Task { for change in TemplateChange.merged(templates) { await templateChanged(change, of: task.name) } }
  }

  func templateChanged(_ change: TemplateChange, of name: String) async {
    switch change {
    case .restart:
      handle(.restart(tasks: [name], all: false, reason: "Template with change_mode restart re-rendered"))
    case .signal(let signal): handle(.signal(tasks: [name], signal, reason: "Template re-rendered"))
    case .script(let script): await runChangeScript(script, of: name)
    }
  }

  func runChangeScript(_ script: ChangeScript, of name: String) async {
    guard let task = task(name), let driver = driver(of: name), machine.members[name]?.machine.phase == .running else {
      return
    }
    // The arguments are left to the script: pasting a secret into the text of `sh -c` would make it code.
    let command = [environment(of: task, driver).interpolation(script.command ?? "")] + (script.args ?? [])
    let problem = await changeScriptProblem(command, timeout: script.timeout ?? .seconds(5), of: name)
    guard let problem else { return }
    let event = TaskEvent.templateFailure(
      "Template script \(command.joined(separator: " ")): \(problem)", at: Moment.now.wall)
    handle(.task(name, script.failOnError == true ? .kill(event: event, fails: true) : .report(event)))
  }

  /// Runs the script in the task; nil when it has ended well.
  func changeScriptProblem(_ command: [String], timeout: Nanoseconds, of name: String) async -> String? {
    do {
      let session = try session(ExecRequest(task: name, command: command, hasTerminal: false))
      let code = try await session.runUnattended(timeout: .nanoseconds(timeout.count))
      return code == 0 ? nil : "it exited with status \(code)"
    } catch {
      return "\(error)"
    }
  }
}
