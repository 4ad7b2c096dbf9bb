internal import Model
internal import TemplateEngine
internal import Workload

/// Renders a standby's templates without writing them, to find what would keep its task from starting.
struct TemplateDryRun: Sendable {
  private enum Outcome {
    case rendered([UInt8], mayHoldSecrets: Bool)
    case deferred(Deferral.Cause)
  }

  /// A `secret` block of the task is deferred.
  var lacksSecrets: Bool = false
  /// Devices or the mesh add variables at the start.
  var getsVariablesLater: Bool = false

  /// From the templates with `env = true`.
  private(set) var variables: [String: String] = [:]
  /// Those of them whose templates have read no secret.
  private(set) var publicVariables: [String: String] = [:]
  /// Whether such a template can be rendered only at the start.
  private(set) var lacksVariables: Bool = false
  /// What the templates will write; nil where that is not known.
  private(set) var files: [TaskPlace: [UInt8]?] = [:]
  private(set) var deferrals: [Deferral] = []

  private let suppliers: Suppliers
  /// What was read. It stays followed, so that the start neither waits for it nor has a second secret made.
  private var answers: TemplateRendering.Answers = [:]

  init(suppliers: Suppliers) { self.suppliers = suppliers }

  /// Waits for what the sources lack, unless another task may write it.
  mutating func render(_ all: TaskTemplates, report: @Sendable (TaskEvent) async -> Void) async throws(ClientError) {
    for template in all.templates {
      let rendering: TemplateRendering = all.rendering(template)
      let place: TaskPlace = try rendering.destination().place

      switch try await render(rendering, of: all, report: report) {
      case .rendered(let text, let mayHoldSecrets):
        files[place] = text
        let found = template.envvars == true ? try all.variables(in: text, template) : [:]
        variables.merge(found) { _, new in new }
        if !mayHoldSecrets { publicVariables.merge(found) { _, new in new } }

      case .deferred(let cause):
        files.updateValue(nil, forKey: place)
        deferrals.append(Deferral("template \"\(rendering.name)\"", because: cause))
        if template.envvars == true { lacksVariables = true }
      }
    }
  }

  private mutating func render(
    _ rendering: TemplateRendering, of all: TaskTemplates, report: @Sendable (TaskEvent) async -> Void
  ) async throws(ClientError) -> Outcome {
    if lacksSecrets { return .deferred(.laterVariables) }

    let source: TaskPlace? = rendering.sourcePlace
    if let source, files.keys.contains(source) { return .deferred(.readsFiles) }

    var awaited: String = ""
    while true {
      let result: TemplateRendering.Result = try await rendering.render()
      answers.merge(result.answers) { _, new in new }
      for place in result.sideFiles.places { files.updateValue(nil, forKey: place) }

      if let cause = causeToDefer(result, of: rendering) { return .deferred(cause) }
      if let problem = result.problem { throw problem }
      if result.isComplete { return .rendered(result.text, mayHoldSecrets: result.mayHoldSecrets) }
      if let cause = suppliers.ofValues { return .deferred(cause) }

      try await all.waitForNews(after: result, of: rendering, reported: &awaited, report)
    }
  }

  /// Why a rendering, good or bad, says nothing about the one at the start.
  private func causeToDefer(_ result: TemplateRendering.Result, of rendering: TemplateRendering) -> Deferral.Cause? {
    if result.problem?.code == .notFound { return rendering.sourcePlace.flatMap(suppliers.of) }
    if suppliers.awaitsAddress(result.variablesRead) { return .ownAddress }

    let sourceFiles: Int = rendering.template.sourcePath?.isEmpty == false ? 1 : 0
    if result.sources.files.count > sourceFiles { return .readsFiles }
    return getsVariablesLater && !result.isComplete ? .deviceOrMesh : nil
  }
}
