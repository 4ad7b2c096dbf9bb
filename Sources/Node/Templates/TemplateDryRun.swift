internal import Model
internal import TemplateEngine
internal import Workload

/// Renders a standby's templates without writing them, to find what would keep its task from starting.
struct TemplateDryRun: Sendable {
  /// From the templates with `env = true`.
  private(set) var variables: [String: String] = [:]
  /// Whether one of those can be rendered only at the start.
  private(set) var lacksVariables: Bool = false
  /// What was read. It stays followed, so that the start neither waits for it nor has a second secret made.
  private var answers: TemplateRendering.Answers = [:]

  /// Waits for what the sources lack, unless another task may write it.
  /// - Parameter lacksArtifacts: whether some of the task's artifacts are fetched later.
  init(
    _ all: TaskTemplates, of task: JobTask, in plan: AllocationPlan, lacksArtifacts: Bool,
    report: @Sendable (TaskEvent) async -> Void
  ) async throws(ClientError) {
    // Devices and the mesh add variables.
    let hasAllVariables: Bool = plan.devices(of: task.name).isEmpty && task.kind.isEmpty
    for template in all.templates {
      let rendering: TemplateRendering = all.rendering(template)
      _ = try rendering.destination()
      var (text, awaited): ([UInt8]?, String) = (nil, "")
      let source: String? = await rendering.sourceText()
      let awaitsSource: Bool = source == nil && (lacksArtifacts || plan.mayGetLater(template.sourcePath ?? "", task))
      while !awaitsSource, !plan.namesOwnAddress(source ?? "", of: task) {
        let result: TemplateRendering.Result = try await rendering.render()
        answers.merge(result.answers) { _, new in new }
        let readsFiles: Bool = result.sources.files.count > (template.sourcePath?.isEmpty == false ? 1 : 0)
        if readsFiles || !hasAllVariables && !result.isComplete { break }
        if let problem = result.problem { throw problem }
        if result.isComplete { text = result.text }
        if result.missing.allSatisfy({ plan.mayMake($0.arguments.first?.description ?? "", for: task) }) { break }
        try await all.waitForNews(after: result, of: rendering, reported: &awaited, report)
      }
      guard template.envvars == true else { continue }
      if let text {
        variables.merge(try all.variables(in: text, template)) { _, new in new }
      } else {
        lacksVariables = true
      }
    }
  }
}
