package import Codec
package import Drivers
internal import Lifecycle
internal import Locks
internal import Log
internal import Model
package import Workload

/// Renders a task's templates before it starts, keeps them current while it runs, and applies their `change_mode`.
package final class TemplateHook: TaskHook {
  package struct State: Record {
    /// The input digest of each rendered file, by the template's index in the task.
    var digests: [String: UInt64] = [:]
    /// What the task had when they were rendered. Templates can read its size, which a resize in place changes.
    var resources: Resources?

    package init() {}

    package mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Digests", &digests)
      v.field(2, "Resources", &resources)
    }
  }

  package static let name: String = "template"

  package var state: State = State()
  /// From the templates with `env = true`.
  package private(set) var variables: [String: String] = [:]
  /// Those that are known to hold no secret. After a restart of the agent, none is until the task starts again.
  private var publicVariables: [String: String] = [:]
  /// What the rendering before the start read, until the watch takes it over.
  private var sources: [Int: TemplateSources] = [:]
  /// Whether the coming start runs the change scripts with `run_on_first_render`.
  private var isFirstRender: Bool = false
  /// Its result keeps what the templates read followed, so that leases are renewed while the task starts again.
  private var watching: Task<TemplateWatch?, Never>?

  /// The configuration of the last rendering before a start.
  private var values: HeldValues = HeldValues()
  private var hasFailedToRender: Bool = false
  /// Of a standby, until its templates are rendered.
  private var dryRun: TemplateDryRun?
  private let rollout: TemplateRolloutHook
  private let node: NodeTemplates
  private let providers: [any TemplateSourceProvider]

  package var variableOrigin: VariableOrigin { .templates }

  package init(_ node: NodeTemplates, providers: [any TemplateSourceProvider], rollout: TemplateRolloutHook) {
    (self.node, self.providers, self.rollout) = (node, providers, rollout)
  }

  package func apply(to results: inout TaskResults) {
    results.secretVariables = variables.filter { publicVariables[$0.key] != $0.value }

    guard let dryRun else { return }
    results.laterFiles = dryRun.files
    if dryRun.lacksVariables { results.lacksVariables = true }
  }

  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) {
    let places: [TaskPlace] = task.spec.templates.compactMap { context.place(of: $0.destPath ?? "", in: task) }
    start.renderedPaths = places.map { "/" + $0.names.joined(separator: "/") }
  }

  package func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    if task.spec.templates.isEmpty { return .ready }

    // The earlier attempt's answers stay followed, but its results are not this one's.
    let earlier: TemplateDryRun? = dryRun.take()
    defer { withExtendedLifetime(earlier) {} }

    var run: TemplateDryRun = .init(suppliers: context.suppliers(of: task))
    run.lacksSecrets = context.results(of: task.name).lacksVariables
    run.getsVariablesLater = !context.plan.devices(of: task.name).isEmpty || !task.spec.kind.isEmpty
    do throws(ClientError) {
      try await run.render(templates(of: task, in: context)) { [weak context] event in
        await context?.report(event, of: task.name)
      }
    } catch {
      throw TaskTemplates.failure(error)
    }

    dryRun = run
    variables = run.variables
    publicVariables = run.publicVariables
    return Readiness(deferring: run.deferrals)
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if task.spec.templates.isEmpty { return }
    // What was read stays followed, or a dynamic secret would be made twice.
    let answers: TemplateRendering.Answers = await chooseValues(for: task, in: context)
    defer { withExtendedLifetime(answers) {} }
    let machine = context.machine.members[task.name]?.machine
    let rendersAnew = context.plan.rendersTemplatesOnRestart(task.spec)
    let isResized: Bool = state.resources.map { $0 != task.spec.resources } ?? false
    var earlier: TaskTemplates.Earlier?
    if (machine?.attempt ?? 0) > 0, !context.results(of: task.name).hasLostFiles {
      earlier = TaskTemplates.Earlier(
        digests: rendersAnew || isResized ? [:] : state.digests,
        secrets: context.results(of: task.name).replacedSecrets)
    }
    let outcome = try await templates(of: task, in: context).render(after: earlier) { [weak context] event in
      await context?.report(event, of: task.name)
    }
    (variables, sources, state.digests) = (outcome.variables, outcome.sources, outcome.digests)
    (values, dryRun, hasFailedToRender) = (outcome.values, nil, false)
    publicVariables = outcome.publicVariables
    state.resources = task.spec.resources
    isFirstRender = rendersAnew || machine?.state.startedAt.isZero == true
  }

  /// Looks for newer values, which nobody has watched for while the task was down, and asks the rollout which to start with.
  private func chooseValues(for task: HookTask, in context: isolated any HookContext) async -> TemplateRendering.Answers
  {
    var (found, answers): (HeldValues, TemplateRendering.Answers) = (rollout.values(of: task.name), [:])
    let earlier: EarlierValues = found.current.isEmpty ? await earlierValues(for: task, in: context) : EarlierValues()
    found.current.merge(earlier.held) { own, _ in own }
    answers = earlier.answers

    for index in task.spec.templates.indices where found.current[String(index)] != nil {
      var digest: UInt64? = state.digests[String(index)]
      answers =
        (try? await templates(of: task, in: context).render(index, holding: &found, digest: &digest, sharing: answers))?
        .result.answers ?? answers
      state.digests[String(index)] = digest
    }
    let chosen: HeldValues = rollout.valuesForStart(of: task.name, found: found, avoiding: earlier.avoided, in: context)
    // A set-up that has failed may have written files that their digests do not stand for.
    for (key, tried) in values.current where hasFailedToRender && tried != chosen.current[key] {
      state.digests[key] = nil
    }
    (values, hasFailedToRender) = (chosen, true)
    return answers
  }

  private func earlierValues(for task: HookTask, in context: isolated any HookContext) async -> EarlierValues {
    guard context.plan.rollingUpdate != nil, task.spec.keepsRunning else { return EarlierValues() }

    let earlier: EarlierValues = await EarlierValues(
      for: templates(of: task, in: context), after: context.plan.allocation.templateOrder,
      failed: rollout.state.failed, asking: node.catalog, as: context.plan.variableReader(task.name))

    if !earlier.avoided.isEmpty {
      let text: String =
        "Starting with an earlier version of \(earlier.avoided.summary), whose rollout is halted or has just begun"
      context.note(.template, text, of: task.name)
    }
    if !earlier.unavoidable.isEmpty {
      let text: String =
        "Starting with the value that halted the rollout of \(earlier.unavoidable.summary): Serai has no earlier version of it"
      context.note(.template, text, of: task.name)
    }
    return earlier
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    values = rollout.values(of: task.name)
    guard task.spec.templates.contains(where: { $0.envvars == true }) else { return }
    variables = await templates(of: task, in: context).writtenVariables()
  }

  package func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    if task.spec.templates.isEmpty { return }
    rollout.note(values, of: task.name, in: context)
    let watch = TemplateWatch(templates(of: task, in: context), sources: sources, digests: state.digests)
    watching?.cancel()
    watching = Self.run(watch, after: watching, of: task.name, for: HookReference(self, in: context))
    sources = [:]
    let scripts = task.spec.templates.filter { $0.changeMode == "script" && $0.changeScript?.runOnFirstRender == true }
    guard isFirstRender, !scripts.isEmpty else { return }
    Task { await context.apply(TemplateChange.merged(scripts), to: task.name) }
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    watching?.cancel()
    if context.machine.members[task.name]?.machine.isDead == true { detach() }
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) { detach() }

  package func detach() {
    watching?.cancel()
    (watching, sources, dryRun, values) = (nil, [:], nil, HeldValues())
  }

  private func templates(of task: HookTask, in context: isolated any HookContext) -> TaskTemplates {
    let servers = ServerTemplateSource(
      catalog: node.catalog, namespace: context.plan.allocation.namespace,
      region: node.region, reader: context.plan.variableReader(task.name))
    // The launches of a periodic or parameterized job count as that job.
    let parent: String = context.plan.job.parentID ?? ""
    let owner: FairTurns.Owner = FairTurns.Owner(
      namespace: context.plan.allocation.namespace, job: parent.isEmpty ? context.plan.job.id : parent)
    return TaskTemplates(
      templates: task.spec.templates, interpolation: context.interpolation(for: task),
      directories: context.directories(of: task.name),
      sources: [servers] + providers.flatMap(\.templateSources),
      queries: node.queries, settings: node.settings, functions: node.functions, budget: node.budget, owner: owner,
      holdsValues: rollout.holdsValues(of: task), values: values, hasSafeDefaults: context.plan.job.hasSafeDefaults)
  }

  private static func run(
    _ watch: TemplateWatch, after earlier: Task<TemplateWatch?, Never>?, of name: String,
    for hook: HookReference<TemplateHook>
  ) -> Task<TemplateWatch?, Never> {
    // What a closure captures lives as long as its task, and would keep queries followed that no template needs any more.
    let handover = Mutex<(watch: TemplateWatch?, earlier: Task<TemplateWatch?, Never>?)>((watch, earlier))
    return Task {
      guard var watch = handover.withLock({ $0.watch.take() }) else { return nil }
      watch.staleness = await handover.withLock { $0.earlier.take() }?.value?.staleness ?? watch.staleness
      await watch.run { batch in
        await hook { hook, context in
          hook.state.digests = batch.digests
          hook.rollout.note(batch.values, of: name, in: context)
          // A restart is stored in one write with the digests, so that no agent finds them without it.
          await context.apply(batch.changes, to: name)
          context.hookStateChanged()
        }
      } failed: { problem in
        await hook { _, context in
          // The event cannot be read while the servers are away.
          if problem.hasPrefix(StalenessNotes.opening) {
            context.log.info("templates", ["task": name, "event": context.redacted(problem, of: name)])
          }
          context.report(.templateFailure(problem, at: Moment.now.wall), of: name)
        }
      }
      return watch
    }
  }
}

extension HookContext {
  fileprivate func apply(_ changes: [TemplateChange], to name: String) async {
    for change in changes {
      switch change {
      case .restart:
        handle(.restart(tasks: [name], all: false, reason: TemplateChange.restartReason))
      case .signal(let signal): handle(.signal(tasks: [name], signal, reason: "Template re-rendered"))
      case .script(let script): await runChangeScript(script, of: name)
      }
    }
  }

  private func runChangeScript(_ script: ChangeScript, of name: String) async {
    guard let task = hookTask(name), machine.members[name]?.machine.phase == .running else { return }
    // The arguments are not interpolated: pasting a secret into the text of `sh -c` would make it code.
    let command = [environment(of: task, templates: true).interpolation(script.command ?? "")] + (script.args ?? [])
    let problem = await changeScriptProblem(command, timeout: script.timeout ?? .seconds(5), of: name)
    guard let problem else { return }
    let event = TaskEvent.templateFailure(
      "Template script \(command.joined(separator: " ")): \(problem)", at: Moment.now.wall)
    handle(.task(name, script.failOnError == true ? .kill(event: event, fails: true) : .report(event)))
  }

  /// Runs the script in the task; nil if it succeeded.
  private func changeScriptProblem(_ command: [String], timeout: Nanoseconds, of name: String) async -> String? {
    do {
      let session = try session(ExecRequest(task: name, command: command, hasTerminal: false))
      let code = try await session.runUnattended(timeout: .nanoseconds(timeout.count))
      return code == 0 ? nil : "it exited with status \(code)"
    } catch {
      return "\(error)"
    }
  }
}
