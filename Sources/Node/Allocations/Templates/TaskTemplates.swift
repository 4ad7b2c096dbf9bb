internal import Async
internal import ClientConfig
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Model
internal import TemplateEngine
internal import Workload

/// A task's templates with all that is needed to render them.
struct TaskTemplates: Sendable {
  /// What the task's previous attempt left.
  struct Earlier: Sendable {
    /// The input digest of each file, by the template's index. A file whose inputs have not changed is kept.
    var digests: [String: UInt64]
    /// Its /secrets, if that could not be attached again.
    var secrets: SecretsMount?
  }

  /// The result of rendering all templates.
  struct Outcome: Sendable {
    /// From the templates with `env = true`.
    var variables: [String: String] = [:]
    /// Those of them whose templates have read no secret.
    var publicVariables: [String: String] = [:]
    /// What each template depends on, by its index.
    var sources: [Int: TemplateSources] = [:]
    /// The input digest of each file, by the template's index.
    var digests: [String: UInt64] = [:]
    var values: HeldValues = HeldValues()
  }

  let templates: [Model.Template]
  let interpolation: Interpolation
  let directories: TaskDirectories

  /// What answers the functions that read from other systems.
  let sources: [any TemplateSource]
  let queries: FollowedQueries
  let settings: TemplateSettings
  let functions: [ByteString: TemplateFunction]
  let budget: RenderingBudget
  let owner: FairTurns.Owner
  /// Whether changes of the configuration wait for a turn, at this moment.
  let holdsValues: @Sendable () -> Bool
  /// The configuration that the task starts, or has started, with.
  var values: HeldValues = HeldValues()
  /// See `Job.hasSafeDefaults`.
  var hasSafeDefaults: Bool = false

  /// One of the templates, ready to be rendered.
  func rendering(_ template: Model.Template) -> TemplateRendering {
    TemplateRendering(
      template: template, variables: interpolation.values, interpolation: interpolation, directories: directories,
      sources: sources, queries: queries, settings: settings, functions: functions, budget: budget, owner: owner,
      hasSafeDefaults: hasSafeDefaults)
  }

  /// Renders the templates in order, as one may read the file of another. Waits for what the sources don't have yet.
  /// - Parameters:
  ///   - earlier: nil before the task's first start.
  ///   - report: receives the events that say what is being waited for.
  func render(after earlier: Earlier?, report: @Sendable (TaskEvent) async -> Void) async throws(HookFailure) -> Outcome
  {
    do throws(ClientError) {
      return try await renderAll(after: earlier, report: report)
    } catch {
      throw Self.failure(error)
    }
  }

  static func failure(_ error: ClientError) -> HookFailure {
    if error.code == .system || error.code == .notFound {
      return HookFailure(error.message, isTemporary: error.code == .system)
    }
    return HookFailure(event: .firstRenderFailure(error.message, at: Moment.now.wall), isTemporary: false)
  }

  private func renderAll(
    after earlier: Earlier?, report: @Sendable (TaskEvent) async -> Void
  ) async throws(ClientError) -> Outcome {
    var outcome = Outcome(values: values)
    var awaited: String = ""
    var answers: TemplateRendering.Answers = [:]
    // What was read before a wait stays followed, or a dynamic secret would be made anew after each.
    var held: TemplateRendering.Answers = [:]
    defer { withExtendedLifetime(held) {} }
    var index = 0
    while index < templates.count {
      let template = templates[index]
      let rendering = rendering(template)
      var digest = earlier?.digests[String(index)]
      let existing = earlier != nil ? await earlierText(of: rendering, replacedSecrets: earlier?.secrets) : nil
      let text: [UInt8]
      var mayHoldSecrets = true
      // Only a rendering knows the files of `writeToFile`, which a replaced /secrets lacks.
      let lacksSideFiles: Bool = earlier?.secrets != nil && template.embeddedTmpl?.contains("writeToFile") == true
      if template.once == true, !lacksSideFiles, let digest, let existing {
        text = existing
        outcome.digests[String(index)] = digest
      } else {
        let result = try await render(index, holding: &outcome.values, digest: &digest, sharing: answers).result
        if let problem = result.problem { throw problem }
        answers = result.answers
        // As while the task runs, the file stays as it is when a variable has gone or a source is away.
        if let existing, !result.missing.isEmpty || result.inputDigest == digest {
          text = existing
          try await BlockingPool.node.run { () throws(ClientError) in
            try rendering.write(result.sideFiles, onlyMissing: true)
          }
          outcome.digests[String(index)] = digest
        } else if result.missing.isEmpty {
          text = result.text
          try await BlockingPool.node.run { () throws(ClientError) in
            try rendering.write(result.sideFiles)
            try rendering.write(result.text)
          }
          outcome.digests[String(index)] = result.inputDigest
        } else {
          held.merge(answers) { _, new in new }
          try await waitForNews(after: result, of: rendering, reported: &awaited, report)
          // The templates before this one may have changed meanwhile.
          (outcome, answers, index) = (Outcome(values: values), [:], 0)
          continue
        }
        outcome.sources[index] = result.sources
        mayHoldSecrets = result.mayHoldSecrets
      }
      if template.envvars == true {
        let found = try variables(in: text, template)
        outcome.variables.merge(found) { _, new in new }
        if !mayHoldSecrets { outcome.publicVariables.merge(found) { _, new in new } }
      }
      index += 1
    }
    return outcome
  }

  /// Returns when a source has said something else than a rendering was made of. Says what is waited for, and why.
  /// - Parameter reported: what the last such event was about.
  func waitForNews(
    after result: TemplateRendering.Result, of rendering: TemplateRendering, reported: inout String,
    _ report: @Sendable (TaskEvent) async -> Void
  ) async throws(ClientError) {
    let namespace: String = interpolation.values["NOMAD_NAMESPACE"] ?? ""
    let region: String = interpolation.values["NOMAD_REGION"] ?? ""

    // A template may look something up by a value that it has read.
    let redacted = await BlockingPool.node.run { () throws(Never) -> SecretRedactor in rendering.redactor(for: result) }
    let missing = result.missing.map { redacted("\($0.withoutSecrets)") }
    let names = result.missing.map { redacted($0.nomadName(namespace: namespace, region: region)) }.sorted()

    let lacking = result.missing.compactMap(rendering.query).compactMap { result.answers[$0.key] }
    var marks: [(signal: Signal, mark: Signal.Mark)] = result.sources.answers.marks
    while result.sources.answers.allSatisfy({ $0.current.version == $0.reading.version }) {
      let outage = lacking.compactMap(\.current.outage).first
      if let outage, outage.isExhausted {
        throw ClientError(
          .system,
          "template \"\(rendering.name)\" has used up its attempts to ask \(outage.system): \(redacted(outage.message))"
        )
      }
      let silent = lacking.first { $0.reading.answer == nil }?.query.system
      let reason =
        (outage?.system ?? silent).map { "for \($0)" } ?? lacking.first?.query.awaited ?? "until that key is set"
      // The words of an error may differ from one attempt to the next.
      let subject = "\(missing) \(reason) \(outage != nil)"
      if subject != reported {
        await report(
          .templateWaiting(
            rendering.name, for: missing, namedByNomad: names, reason, error: outage.map { redacted($0.message) },
            at: Moment.now.wall))
      }
      reported = subject
      await Signal.wait(forAnyOf: marks)
      marks = result.sources.answers.marks
      guard await sleep(for: TemplateWatch.gathering) else {
        throw ClientError(.conflict, "template \"\(rendering.name)\" was given up")
      }
    }
  }

  /// The text of a template's file as the task left it. A file in a replaced /secrets is copied to the new one.
  private func earlierText(of rendering: TemplateRendering, replacedSecrets: SecretsMount?) async -> [UInt8]? {
    await BlockingPool.node.run { () throws(Never) -> [UInt8]? in
      if let text = try? rendering.written() { return text }
      guard let replacedSecrets else { return nil }
      var earlier = rendering
      earlier.directories.secretsMount = replacedSecrets
      // If it can't be copied it is rendered anew, which reports what is wrong.
      guard let text = try? earlier.written(), (try? rendering.write(text)) != nil else { return nil }
      return text
    }
  }

  /// The variables in the files of the templates with `env = true`.
  func writtenVariables() async -> [String: String] {
    await BlockingPool.node.run {
      var result: [String: String] = [:]
      for template in templates where template.envvars == true {
        // The task owns the file and may have changed it.
        guard let text = try? rendering(template).written(), let found = try? variables(in: text, template) else {
          continue
        }
        result.merge(found) { _, new in new }
      }
      return result
    }
  }

  func variables(in text: [UInt8], _ template: Model.Template) throws(ClientError) -> [String: String] {
    do throws(ClientError) {
      return try EnvironmentFile.parse(bytes: text)
    } catch {
      throw ClientError(.invalid, "template \"\(template.destPath ?? "")\" with env = true: \(error.message)")
    }
  }
}

extension TemplateDependency {
  /// For events. What a template writes to Vault may be a secret, so only the names of those arguments are shown.
  var withoutSecrets: TemplateDependency {
    guard function == "secret" || function == "pkiCert" else { return self }
    let names = arguments.dropFirst().map { ByteString(($0.description.cut(atFirst: "=")?.0 ?? "") + "=…") }
    return TemplateDependency(function, arguments.prefix(1) + names)
  }
}
