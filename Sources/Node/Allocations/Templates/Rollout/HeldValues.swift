internal import Codec
internal import Model
internal import Workload

/// What the sources of one template's configuration said.
struct HeldAnswers: Record {
  var bySubject: [String: Blob] = [:]
  /// In newer answers: how they differ from those in use.
  var changes: [SourceChange] = []

  func answer(to query: any TemplateQuery) -> (any TemplateAnswer)? {
    bySubject.isEmpty ? nil : query.subject.flatMap { bySubject[$0] }.flatMap { query.answer(held: $0.bytes) }
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "BySubject", &bySubject)
    v.field(2, "Changes", &changes)
  }
}

/// The configuration of a task's templates, by their index. Answers are held and not files, so that a template which also has
/// addresses or leased secrets keeps following those.
struct HeldValues: Record {
  /// What the task runs with.
  var current: [String: HeldAnswers] = [:]
  /// What would change its files, and waits for a turn.
  var newer: [String: HeldAnswers] = [:]
  /// Counts the turns and reverts. What was rendered for an earlier one is out of date.
  var generation: Int = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Current", &current)
    v.field(2, "Newer", &newer)
    v.field(3, "Generation", &generation)
  }
}

extension SourceChange {
  /// - Parameter content: of the source's answer.
  init(template: String, source: String, content: [UInt8]) {
    self.init(template: template, source: source, mark: Int(XXHash64.hash(content) & 0xFFFF))
  }
}

extension Template {
  /// Whether a change of its configuration waits for a turn.
  var takesTurns: Bool { TemplateChange(self) == .restart && once != true }
}

extension TaskTemplates {
  /// Renders a template with the held values, and notes newer ones that would change its file.
  /// - Parameter digest: of the file's inputs. Newer values that make no difference are taken without writing it again.
  /// - Returns: the rendering, and why there can be none with the newer values.
  func render(
    _ index: Int, holding values: inout HeldValues, digest: inout UInt64?, sharing answers: TemplateRendering.Answers
  ) async throws(ClientError) -> (result: TemplateRendering.Result, problemOfNewer: ClientError?) {
    let (key, live): (String, TemplateRendering) = (String(index), rendering(templates[index]))
    guard templates[index].takesTurns else { return (try await live.render(sharing: answers), nil) }
    var holding: TemplateRendering = live
    if holdsValues() { holding.held = values.current[key] ?? HeldAnswers() }
    var result: TemplateRendering.Result = try await holding.render(sharing: answers)
    var newer: HeldAnswers?
    var problem: ClientError?
    if !result.newer.isEmpty {
      let candidate: TemplateRendering.Result = try await live.render(sharing: result.answers)
      if candidate.isComplete, result.isComplete, candidate.text == result.text,
        candidate.sideFiles.hasSameContent(as: result.sideFiles)
      {
        if digest == result.inputDigest { digest = candidate.inputDigest }
        result = candidate
      } else {
        if candidate.isComplete { newer = HeldAnswers(bySubject: candidate.held.bySubject, changes: result.newer) }
        (problem, result.answers) = (candidate.problem, candidate.answers)
        result.sources.answers += candidate.sources.answers
        result.sources.files += candidate.sources.files
      }
    }
    if result.isComplete { values.current[key] = result.held.bySubject.isEmpty ? nil : result.held }
    values.newer[key] = newer
    return (result, problem)
  }
}
