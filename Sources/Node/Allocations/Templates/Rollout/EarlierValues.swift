internal import Codec
internal import Model
internal import Workload

/// Finds the values for a task that starts without any while its group's rollout is halted or has just begun: a replacement, or a
/// task after a reboot. It gets the version of each variable that the others have worked with. If that is not known, it gets the
/// newest one that has not broken an allocation.
struct EarlierValues: Sendable {
  /// A value that a template has read, and that a rollout can hold back.
  private struct Reading {
    let template: Int
    let change: SourceChange
    /// Nil for another source.
    let variable: Variable?
  }

  /// By the template's index.
  private(set) var held: [String: HeldAnswers] = [:]
  /// The changes that `held` is from before.
  private(set) var avoided: [SourceChange] = []
  /// The halted changes that the task has to start with.
  private(set) var unavoidable: [SourceChange] = []
  /// What was read. It stays followed, or a dynamic secret would be made twice.
  private(set) var answers: TemplateRendering.Answers = [:]

  init() {}

  /// - Parameters:
  ///   - order: the allocation's last one.
  ///   - failed: the changes that have broken it. These two are all that is known if the servers do not answer.
  init(
    for all: TaskTemplates, after order: TemplateOrder?, failed: [SourceChange], asking catalog: TemplateCatalog,
    as reader: VariableReader
  ) async {
    let known: [SourceChange] = failed + (order.flatMap { $0.verdict == .halt ? $0.changes : nil } ?? [])
    let readings: [Reading] = await read(all, waits: !known.isEmpty)

    // A variable that has never changed cannot have halted anything, which spares most starts the question.
    let mayBeHalted: Bool = readings.contains { $0.variable.map { $0.modifyIndex != $0.createIndex } ?? true }
    guard mayBeHalted, all.holdsValues() else { return }
    let rollout: (halted: [SourceChange], held: [VariableMetadata]) = await catalog.rollout(for: reader) ?? (known, [])

    for reading in readings {
      let isHalted: Bool = rollout.halted.has(reading.change)
      let inUse: [VariableMetadata] = rollout.held.filter {
        $0.namespace == reading.variable?.namespace && $0.path == reading.variable?.path
      }
      guard isHalted || !inUse.isEmpty else { continue }

      let bases: [UInt64] = rollout.halted.bases(of: reading.change) + inUse.map(\.modifyIndex)
      var versions: [Variable] = []
      if let variable = reading.variable { versions = await catalog.earlierVersions(of: variable, for: reader) }
      let working: [Variable] = bases.flatMap { base in versions.filter { $0.modifyIndex == base } }

      guard let content = Self.lastGood(of: working + (isHalted ? versions : []), reading, rollout.halted) else {
        if isHalted { unavoidable.append(reading.change) }
        continue
      }
      held[String(reading.template), default: HeldAnswers()].bySubject[reading.change.source] = Blob(content)
      avoided.append(reading.change)
    }
  }

  /// - Parameter waits: for sources that have not answered, as right after a reboot.
  private mutating func read(_ all: TaskTemplates, waits: Bool) async -> [Reading] {
    var readings: [Reading] = []

    for (index, template) in all.templates.enumerated() where template.takesTurns {
      let rendering: TemplateRendering = all.rendering(template)
      guard let result = try? await render(rendering, of: all, waits: waits) else { continue }

      for used in result.sources.answers {
        guard let subject = used.query.subject, let answer = used.reading.answer, answer.held != nil else { continue }
        let change: SourceChange = .init(template: rendering.name, source: subject, content: answer.content)
        readings.append(Reading(template: index, change: change, variable: (answer as? ServerAnswer)?.variable))
      }
    }
    return readings
  }

  private mutating func render(_ rendering: TemplateRendering, of all: TaskTemplates, waits: Bool)
    async throws(ClientError) -> TemplateRendering.Result
  {
    var awaited: String = ""
    while true {
      let result: TemplateRendering.Result = try await rendering.render()
      answers.merge(result.answers) { _, new in new }
      guard waits, result.sources.answers.contains(where: { $0.reading.answer == nil }) else { return result }
      try await all.waitForNews(after: result, of: rendering, reported: &awaited) { _ in }
    }
  }

  /// In the form in which answers are held.
  private static func lastGood(of versions: [Variable], _ reading: Reading, _ halted: [SourceChange]) -> [UInt8]? {
    // The same items may have been written twice.
    let other: [Variable] = versions.filter { $0.items != reading.variable?.items }

    let contents: [[UInt8]] = other.map { version in
      var response: NodeVariablesResponse = .init()
      response.variable = version
      return ServerAnswer.variables(response).content
    }
    return contents.first { !halted.has(SourceChange(template: "", source: reading.change.source, content: $0)) }
  }
}

extension ServerAnswer {
  var variable: Variable? { if case .variables(let response) = self { response.variable } else { nil } }
}
