internal import Codec
internal import Drivers
internal import Model
internal import Synchronization

/// Renders a task's templates before it starts, keeps them current while it runs, and applies their `change_mode`.
final class TemplateHook: TaskHook {
  struct State: Record {
    /// The input digest of each rendered file, by the template's index in the task.
    var digests: [String: UInt64] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Digests", &digests) }
  }

  static let name: String = "template"

  var state: State = State()
  /// From the templates with `env = true`.
  private(set) var variables: [String: String] = [:]
  /// What the rendering before the start read, until the watch takes it over.
  private var sources: [Int: TemplateSources] = [:]
  /// Whether the coming start runs the change scripts with `run_on_first_render`.
  private var isFirstRender: Bool = false
  /// Its result keeps what the templates read followed, so that leases are renewed while the task starts again.
  private var watching: Task<TemplateWatch?, Never>?

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    if task.spec.templates.isEmpty { return }
    let machine = runner.machine.members[task.name]?.machine
    let rendersAnew = runner.plan.rendersTemplatesOnRestart(task.spec)
    var earlier: TaskTemplates.Earlier?
    if (machine?.attempt ?? 0) > 0 {
      earlier = TaskTemplates.Earlier(
        digests: rendersAnew ? [:] : state.digests, secrets: runner.hook(SecretsHook.self, of: task.name)?.replaced)
    }
    let templates = Self.templates(of: task, in: runner)
    let outcome = try await templates.render(after: earlier) { [weak runner] event in
      await runner?.report(event, of: task.name)
    }
    (variables, sources, state.digests) = (outcome.variables, outcome.sources, outcome.digests)
    isFirstRender = rendersAnew || machine?.state.startedAt.isZero == true
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    guard task.spec.templates.contains(where: { $0.envvars == true }) else { return }
    variables = await Self.templates(of: task, in: runner).writtenVariables()
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in runner: isolated AllocationRunner) {
    if task.spec.templates.isEmpty { return }
    let watch = TemplateWatch(Self.templates(of: task, in: runner), sources: sources, digests: state.digests)
    watching?.cancel()
    watching = Self.run(watch, after: watching, of: task.name, for: runner)
    sources = [:]
    let scripts = task.spec.templates.filter { $0.changeMode == "script" && $0.changeScript?.runOnFirstRender == true }
    guard isFirstRender, !scripts.isEmpty else { return }
    Task { await runner.apply(TemplateChange.merged(scripts), to: task.name) }
  }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    watching?.cancel()
    if runner.machine.members[task.name]?.machine.isDead == true { detach() }
  }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) { detach() }

  func detach() {
    watching?.cancel()
    (watching, sources) = (nil, [:])
  }

  private static func templates(of task: HookTask, in runner: isolated AllocationRunner) -> TaskTemplates {
    let servers = ServerTemplateSource(
      catalog: runner.context.catalog, namespace: runner.allocation.namespace,
      region: runner.context.configuration.region, reader: runner.variableReader(task))
    return TaskTemplates(
      templates: task.spec.templates, interpolation: runner.interpolation(for: task),
      directories: runner.directories(of: task.name), work: runner.context.work,
      sources: [servers] + runner.hooks.of(task.name).flatMap(\.templateSources),
      queries: runner.context.templateQueries, settings: runner.context.configuration.templates)
  }

  private static func run(
    _ watch: TemplateWatch, after earlier: Task<TemplateWatch?, Never>?, of name: String, for runner: AllocationRunner
  ) -> Task<TemplateWatch?, Never> {
    // What a closure captures lives as long as its task, and would keep queries followed that no template needs any more.
    let handover = Mutex<(watch: TemplateWatch?, earlier: Task<TemplateWatch?, Never>?)>((watch, earlier))
    return Task { [weak runner] in
      guard var watch = handover.withLock({ $0.watch.take() }) else { return nil }
      watch.staleness = await handover.withLock { $0.earlier.take() }?.value?.staleness ?? watch.staleness
      await watch.run { [weak runner] batch in
        await runner?.templatesWritten(batch, of: name)
      } failed: { [weak runner] problem in
        await runner?.report(.templateFailure(problem, at: Moment.now.wall), of: name)
      }
      return watch
    }
  }
}

extension AllocationRunner {
  fileprivate func templatesWritten(_ batch: TemplateWatch.Batch, of name: String) async {
    hook(TemplateHook.self, of: name)?.state.digests = batch.digests
    if !isDestroyed { store() }
    await apply(batch.changes, to: name)
  }

  fileprivate func apply(_ changes: [TemplateChange], to name: String) async {
    for change in changes {
      switch change {
      case .restart:
        handle(.restart(tasks: [name], all: false, reason: "Template with change_mode restart re-rendered"))
      case .signal(let signal): handle(.signal(tasks: [name], signal, reason: "Template re-rendered"))
      case .script(let script): await runChangeScript(script, of: name)
      }
    }
  }

  private func runChangeScript(_ script: ChangeScript, of name: String) async {
    guard let task = hookTask(name), machine.members[name]?.machine.phase == .running else { return }
    // The arguments are not interpolated: pasting a secret into the text of `sh -c` would make it code.
    let command = [environment(of: task.spec, task.driver).interpolation(script.command ?? "")] + (script.args ?? [])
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
