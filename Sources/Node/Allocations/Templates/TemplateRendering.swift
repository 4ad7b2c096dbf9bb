internal import Async
internal import ClientConfig
internal import Codec
internal import Drivers
internal import Fingerprint
internal import Linux
internal import Locks
internal import Model
internal import TemplateEngine
internal import Workload

/// Renders one `template` block: text, values of the task's environment, files of the task, and what its sources know.
struct TemplateRendering: Sendable {
  let template: Model.Template
  /// What `env` answers: the task's variables, and the node's values under their full names (`node.class`, `attr.cpu.arch`).
  let variables: [String: String]
  /// Replaces `${…}` in the block's paths.
  let interpolation: Interpolation
  var directories: TaskDirectories
  /// What answers `nomadVar`, `key`, `secret` and their like.
  let sources: [any TemplateSource]
  let queries: FollowedQueries
  let settings: TemplateSettings
  let functions: [ByteString: TemplateFunction]
  let budget: RenderingBudget
  let owner: FairTurns.Owner
  /// See `Job.hasSafeDefaults`.
  var hasSafeDefaults: Bool = false
  /// Answers that are used in place of the present ones.
  var held: HeldAnswers = HeldAnswers()

  /// By the keys of their queries.
  typealias Answers = [String: UsedAnswer]

  /// How often it may ask for more after it was told something.
  private static let mostRounds = 100
  /// These bound the memory for redacting an error, which is outside of the rendering's allowance.
  private static let mostRedactedFiles: Int = 64
  private static let mostRedactedFileBytes: Int = 64 << 10

  /// What a rendering yields.
  struct Result: Sendable {
    var text: [UInt8] = []
    var sideFiles: SideFiles = SideFiles()
    var sources = TemplateSources()
    /// A hash of the template's source and of the files and answers that it has read. Unlike the text, it stays the same
    /// when only the time or random values differ.
    var inputDigest: UInt64 = 0
    /// Everything that the sources were asked for.
    var answers: Answers = [:]
    /// What it needs and is not there: the text is not what it is to be.
    var missing: [TemplateDependency] = []
    /// What is wrong with the template or with what it was made of; there is no text then.
    var problem: ClientError?
    /// The names of the task's variables that it has asked for.
    var variablesRead: Set<String> = []
    /// The answers that it has used and that can be held.
    var held: HeldAnswers = HeldAnswers()
    /// The sources that say something else by now.
    var newer: [SourceChange] = []

    var isComplete: Bool { problem == nil && missing.isEmpty }

    /// False if it has read only services, and what the node says of itself and of the allocation.
    var mayHoldSecrets: Bool {
      let readsStore = sources.answers.contains { $0.query.subject != nil || $0.reading.answer?.redacted != nil }
      let readsSecretVariable = variablesRead.contains { name in
        name.hasPrefix("NOMAD_TOKEN") || !["NOMAD_", "attr.", "meta.", "node."].contains(where: name.hasPrefix)
      }
      return readsStore || readsSecretVariable || !sources.files.isEmpty || !isComplete
    }
  }

  /// How the block is called in messages.
  var name: String { template.destPath ?? "" }

  /// Renders; blocks no thread of Swift's pool. Waits a few seconds for sources that are asked for the first time. What
  /// they don't have, or have not said by then, is `missing`.
  /// - Throws: when it is not waited for any more.
  /// - Parameter shared: the answers that other templates were just rendered with, so that their files agree.
  func render(sharing shared: Answers = [:]) async throws(ClientError) -> Result {
    let givenUp: ClientError = ClientError(.conflict, "template \"\(name)\" was given up")
    var known = shared
    // What it asks for may depend on what it was told.
    for _ in 0..<Self.mostRounds {
      guard let result = await budget.run(for: owner, { [known] in renderNow(known, $0) }) else { throw givenUp }
      let unasked = result.missing.compactMap(query).filter { known[$0.key] == nil }
      if unasked.isEmpty { return result }
      for (query, followed) in unasked.map({ ($0, queries.follow($0, settings: settings)) }) {
        await followed.waitForFirstAnswer()
        known[query.key] = UsedAnswer(query, followed)
      }
      if Task.isCancelled { throw givenUp }
    }
    throw ClientError(.invalid, "template \"\(name)\": it asks for something else each time")
  }

  /// Nil for a call that no source answers.
  func query(for dependency: TemplateDependency) -> (any TemplateQuery)? { try? sources.query(for: dependency) }

  private func renderNow(_ used: Answers, _ allowance: RenderingBudget.Allowance) -> (value: Result, needsMore: Bool) {
    var engine = TemplateEngine.Template(ByteString(name))
    engine.leftDelimiter = ByteString(template.leftDelim ?? "")
    engine.rightDelimiter = ByteString(template.rightDelim ?? "")
    let awaitsKeys: Bool = hasSafeDefaults && !template.printsMissingKeys
    engine.missingKey = template.errMissingKey == true ? .error : awaitsKeys ? .awaited : .zero
    engine.functions = functions
    var result = Result(answers: used)
    let answers = used.compactMapValues { held.answer(to: $0.query) ?? $0.reading.answer }
    let host = host(answers)
    do throws(ClientError) {
      let text = try source(&result.sources.files)
      if text.count > allowance.sourceBytes { return (result, true) }
      host.inputs.add(text)
      do throws(TemplateError) { try engine.parse(ByteString(bytes: text)) } catch {
        throw ClientError(.invalid, error.message.description)
      }
    } catch {
      result.problem = error
      return (result, false)
    }
    let rendered = engine.renderTracking(host: host, limits: allowance.limits)
    for dependency in rendered.used where dependency.function == "file" {
      if let path = dependency.arguments.first, let place = host.input(path.description) {
        result.sources.files.append(place)
      }
    }
    result.sources.answers = rendered.used.sorted().compactMap(query).compactMap { used[$0.key] }
    for used in result.sources.answers {
      let answer: (any TemplateAnswer)? = answers[used.query.key]
      let content: [UInt8] = answer?.content ?? []
      host.inputs.add(content)
      guard let subject = used.query.subject, let bytes = answer?.held,
        result.held.bySubject.updateValue(Blob(bytes), forKey: subject) == nil,
        let present = used.reading.answer?.content, present != content
      else { continue }

      var change: SourceChange = .init(template: name, source: subject, content: present)
      change.base = (answer as? ServerAnswer)?.variable.map(VariableRevision.init)
      result.newer.append(change)
    }
    result.inputDigest = host.inputs.value
    result.variablesRead = host.read.names.withLock { $0 }
    // Only a text that will be written is kept: a rendering may wait long for what it lacks.
    if rendered.error == nil, rendered.missing.isEmpty {
      (result.text, result.sideFiles) = (rendered.output.bytes, host.written.files.withLock { $0 })
    }
    result.missing = rendered.missing.sorted()
    // Before everything is there, an error may come of what stands in for it.
    if let error = rendered.error, result.missing.isEmpty {
      // `message` replaces the other answers, which garbles no words.
      let redacted = redactor(for: result) { $0.redacted == nil }
      result.problem = ClientError(.invalid, redacted(message(of: error, engine, answers, allowance.limits)))
    }
    guard case .limit(let limit, _)? = rendered.error else { return (result, false) }
    return (result, limit == .steps || limit == .memory)
  }

  private func host(_ answers: [String: any TemplateAnswer]) -> TaskTemplateHost {
    TaskTemplateHost(
      variables: variables, directories: directories, readsHost: settings.readsHostFiles, sources: sources,
      answers: answers)
  }

  /// What users are told of an error. Its words may quote what a function was given, and so a secret: where the
  /// template has read a variable or a secret, they are those of the same template with other words in its place.
  private func message(
    of error: TemplateError, _ engine: TemplateEngine.Template, _ answers: [String: any TemplateAnswer],
    _ limits: TemplateLimits
  ) -> String {
    let message = error.message.description
    let redacted = answers.mapValues { answer -> any TemplateAnswer in answer.redacted ?? answer }
    // Up to here it is the template's own text.
    guard answers.values.contains(where: { $0.redacted != nil }), let place = message.firstRange(of: ">: ") else {
      return message
    }
    let start = String(message[..<place.upperBound])
    let other = engine.renderTracking(host: host(redacted), limits: limits).error?.message.description
    if let other, other.hasPrefix(start) { return other }
    let isVariable = answers.values.allSatisfy { $0.redacted == nil || $0 is ServerAnswer }
    return start + "it can't take what the \(isVariable ? "variable" : "secret") holds, which is not shown"
  }

  /// Hides what a rendering has read: answers, tokens, and files, which another template may have written. It blocks on the files.
  func redactor(for result: Result, hiding isHidden: (any TemplateAnswer) -> Bool = { _ in true }) -> SecretRedactor {
    let answers = result.sources.answers.compactMap { held.answer(to: $0.query) ?? $0.reading.answer }
    let values = answers.filter(isHidden).flatMap { $0.secrets }
    let tokens = result.variablesRead.filter { $0.contains("_TOKEN") }.map { Array((variables[$0] ?? "").utf8) }

    // An error cannot have quoted a file that is unreadable.
    var sourceFiles: [TemplateInput] = []
    let ownText = String(decoding: (try? source(&sourceFiles)) ?? [], as: UTF8.self)
    let files = result.sources.files.dropFirst(sourceFiles.count).prefix(Self.mostRedactedFiles).compactMap {
      (try? $0.read()).map { Array($0.prefix(Self.mostRedactedFileBytes)) }
    }
    let scope = ["NOMAD_NAMESPACE", "NOMAD_REGION"].compactMap { interpolation.values[$0] }
    return SecretRedactor(secrets: values + tokens + files, publicTexts: [ownText, name] + scope)
  }

  /// Nil for an inline template, and for a source outside of the task's directories.
  var sourcePlace: TaskPlace? {
    guard let path = try? interpolated(template.sourcePath), !path.isEmpty else { return nil }
    return TaskPlace(path, directories)
  }

  /// - Throws: `.notFound` if the source file can't be read.
  private func source(_ files: inout [TemplateInput]) throws(ClientError) -> [UInt8] {
    let path = try interpolated(template.sourcePath)
    if path.isEmpty { return Array((template.embeddedTmpl ?? "").utf8) }

    // Scripts recognise a source on the host by Nomad's words.
    let escapes: String = "(template source path escapes alloc directory)"
    guard let place = TemplateInput(path, directories, readsHost: settings.readsHostFiles) else {
      throw ClientError(
        .notFound,
        "template \"\(name)\": source \"\(path)\" leads out of the task's directories \(escapes)")
    }
    files.append(place)
    do throws(SystemError) {
      return try place.read()
    } catch {
      let meansHost: Bool = template.sourcePath?.hasPrefix("/") == true && !settings.readsHostFiles
      let hint: String =
        meansHost ? "; an absolute path is read from the task's directory, not the host's \(escapes)" : ""
      throw ClientError(.notFound, "template \"\(name)\": read its source: \(error)\(hint)")
    }
  }

  private func interpolated(_ path: String?) throws(ClientError) -> String {
    if let result = interpolation.path(path ?? "") { return result }
    throw ClientError(.invalid, "template \"\(name)\": its variables make \"\(path ?? "")\" longer than a path can be")
  }

  /// Where the result goes.
  func destination() throws(ClientError) -> TaskPath {
    let path = try interpolated(template.destPath)
    guard let place = TaskPath(path, directories), !place.relative.isEmpty else {
      throw ClientError(
        .invalid, "template destination \"\(path)\" is no file in the task's directories (local/, secrets/, alloc/)")
    }
    return place
  }

  /// The text that the file has now.
  func written() throws -> [UInt8] { try destination().read(limit: TemplateInput.longest) }

  /// Whether the file has this text already.
  func isWritten(_ text: [UInt8]) throws(ClientError) -> Bool { try destination().holds(text) }

  /// Writes the result, unless the file has it.
  func write(_ text: [UInt8], durable: Bool = false) throws(ClientError) {
    let place = try destination()
    let permissions = UInt32(template.perms ?? "", radix: 8) ?? 0o644
    let owner = (uid: template.uid ?? -1, gid: template.gid ?? -1)
    let hasOwner = owner.uid >= 0 || owner.gid >= 0
    _ = try ClientError.wrapping("write template \"\(name)\"") {
      try place.write(
        text, permissions: permissions,
        owner: hasOwner ? (UInt32(clamping: max(owner.uid, 0)), UInt32(clamping: max(owner.gid, 0))) : nil,
        durable: durable)
    }
  }

  func write(_ files: SideFiles, onlyMissing: Bool = false, durable: Bool = false) throws(ClientError) {
    try ClientError.wrapping("writeToFile in template \"\(name)\"") {
      try files.write(onlyMissing: onlyMissing, durable: durable)
    }
  }
}

/// Collects what one rendering gives to `writeToFile`.
private final class WrittenFiles: Sendable {
  let files: Mutex<SideFiles> = Mutex(SideFiles())
}

/// Collects the names of the variables that one rendering asks for.
private final class ReadVariables: Sendable {
  let names: Mutex<Set<String>> = .init([])
}

/// A running hash of what one rendering reads.
private final class InputDigest: Sendable {
  private let hasher: Mutex<XXHash64> = Mutex(XXHash64())

  func add(_ bytes: [UInt8]) { hasher.withLock { $0.update(XXHash64.hash(bytes)) } }
  var value: UInt64 { hasher.withLock { $0.value } }
}

/// What a task's templates may know: its environment and its files. The same random bytes come twice from nobody.
private struct TaskTemplateHost: TemplateHost {
  private static let longestName: Int = 256
  private static let mostNames: Int = 4096

  let variables: [String: String]
  let directories: TaskDirectories
  let readsHost: Bool
  let sources: [any TemplateSource]
  let answers: [String: any TemplateAnswer]
  let inputs: InputDigest = InputDigest()
  let written: WrittenFiles = WrittenFiles()
  let read: ReadVariables = .init()

  func input(_ path: String) -> TemplateInput? { TemplateInput(path, directories, readsHost: readsHost) }

  func write(_ file: TemplateFileWrite) throws { try written.files.withLock { try $0.add(file, in: directories) } }

  func environmentVariable(_ name: ByteString) -> ByteString? {
    // Only names that exist or that the node may add are kept, so a template cannot fill the memory with them.
    let text: String = name.description
    if variables[text] != nil || text.hasPrefix("NOMAD_ALLOC_") && text.utf8.count < Self.longestName {
      read.names.withLock { if $0.count < Self.mostNames { $0.insert(text) } }
    }
    return variables[text].map { ByteString($0) }
  }

  var now: TemplateTime {
    let now = Clock.realtimeNanoseconds
    return TemplateTime(seconds: now / 1_000_000_000, nanoseconds: Int32(now % 1_000_000_000))
  }

  func randomBytes(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8.random(in: .min ... .max) } }

  func value(of dependency: TemplateDependency) throws -> TemplateValue? {
    switch dependency.function {
    case "file":
      let path = dependency.arguments.first?.description ?? ""
      guard let place = input(path) else {
        throw ClientError(.forbidden, "\"\(path)\" leads out of the task's directories")
      }
      let bytes = try place.read()
      inputs.add(bytes)
      return .string(ByteString(bytes: bytes))
    case "sockaddr":
      let pipeline = dependency.arguments.map(\.description).joined(separator: " ")
      let text = ByteString(try SockaddrTemplate.evaluate("{{ \(pipeline) }}"))
      inputs.add(text.bytes)
      return .string(text)
    case "nomadVarExists" where dependency.arguments == [""]: return .bool(false)
    case "nomadVar" where dependency.arguments == [""]: return TemplateValue.nil
    case "key" where dependency.arguments == [""], "keyOrDefault" where dependency.arguments == [""]: return .string("")
    case "keyExists" where dependency.arguments == [""]: return .bool(false)
    case "ls", "safeLs", "tree", "safeTree", "service":
      if dependency.arguments.first ?? "" == "" { return .list([]) }
      fallthrough
    default:
      guard let query = try sources.query(for: dependency) else {
        throw ClientError(.invalid, "nothing answers \(dependency) for this task")
      }
      return try answers[query.key]?.value(of: dependency)
    }
  }
}
