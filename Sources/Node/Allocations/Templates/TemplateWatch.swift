internal import Async
internal import ClientConfig
internal import Codec
internal import Lifecycle
package import Linux
internal import Model
package import Workload

/// What a template was made of that may change: files of the task, and what other systems said.
struct TemplateSources: Sendable {
  var files: [TemplateInput] = []
  var answers: [UsedAnswer] = []

  var isEmpty: Bool { files.isEmpty && answers.isEmpty }

  /// What tells whether something has changed.
  struct Status: Sendable, Equatable {
    var files: [FileStatus?] = []
    /// Their versions.
    var answers: [UInt64] = []
  }
}

/// Renders a running task's templates again when their sources change.
///
/// Templates that change together form a batch. After one splay, the longest of theirs, all its files are written, and only
/// then is the task signalled, its script run or it restarted.
struct TemplateWatch: Sendable {
  /// The outcome of writing a batch.
  struct Batch: Sendable {
    var changes: [TemplateChange]
    /// The input digests of all the task's templates.
    var digests: [String: UInt64]
    var values: HeldValues
  }

  private let all: TaskTemplates
  /// By the template's place in the task; one without an entry is rendered at the next look.
  private var sources: [Int: TemplateSources]
  /// The input digest of each file, by the template's place in the task.
  private var digests: [String: UInt64]
  private var values: HeldValues
  /// The status of the sources at the last look.
  private var seen: [Int: TemplateSources.Status] = [:]
  /// Templates whose sources have changed, until their `wait` is over.
  private var settling: [Int: Debounce] = [:]
  /// Templates whose files are out of date, until the splay is over.
  private var outdated: Set<Int> = []
  /// When the splay is over; nil without a batch.
  private var writeAt: ContinuousClock.Instant?
  /// The last problem of each template, which is reported once.
  private var problems: [Int: String] = [:]
  /// It is handed on from one attempt of the task to the next.
  var staleness: StalenessNotes = StalenessNotes()
  /// The answers that each template last used. They stay followed while it has no `sources`.
  private var held: [Int: [UsedAnswer]] = [:]

  /// The time between two looks at sources that keep changing, or that tell of no change.
  private static let interval: Duration = .seconds(1)
  /// After news, the time for other answers that the same change brings.
  static let gathering: Duration = .milliseconds(100)

  init(_ all: TaskTemplates, sources: [Int: TemplateSources] = [:], digests: [String: UInt64]) {
    (self.all, values) = (all, all.values)
    self.sources = sources
    self.digests = digests
  }

  private var templates: [Template] { all.templates }
  private var watched: [Int] { templates.indices.filter { templates[$0].once != true } }

  /// Whether any file can still change.
  var isNeeded: Bool { !outdated.isEmpty || watched.contains { sources[$0]?.isEmpty != true } }

  /// Whether there is nothing to do until a query has news. Files tell of none, so they are looked at all the time.
  private var isIdle: Bool {
    writeAt == nil && settling.isEmpty && !staleness.isStale
      && watched.allSatisfy { index in
        guard let source = sources[index], source.files.isEmpty else { return false }
        let current: [FollowedQuery.Reading] = source.answers.map(\.current)
        return current.allSatisfy { $0.outage == nil } && current.map(\.version) == seen[index]?.answers
      }
  }

  /// Watches until the task is cancelled, or nothing can change.
  /// - Parameters:
  ///   - written: called after all files of a batch are written.
  ///   - failed: called when a template can't be rendered any more or is stale, and when it is current again. Its file stays
  ///     as it was.
  mutating func run(written: @Sendable (Batch) async -> Void, failed: @Sendable (String) async -> Void) async {
    for (index, source) in sources { await remember(source, of: index) }
    var pace = Backoff(first: Self.gathering, limit: Self.interval, jitter: false)
    while isNeeded {
      var nextLook: ContinuousClock.Instant = .now + Self.interval
      let marks: [(signal: Signal, mark: Signal.Mark)] = watched.flatMap { held[$0] ?? [] }.marks
      if isIdle {
        await Signal.wait(forAnyOf: marks)
        // A second change is rendered soon. Only a stream of them is slowed down, since each may signal or restart the task.
        if nextLook <= .now { pace.reset() }
        nextLook = max(min(nextLook, .now + pace.next()), .now + Self.gathering)
      }
      guard await sleep(for: ContinuousClock.now.duration(to: min(writeAt ?? nextLook, nextLook))) else { return }
      let outages = watched.flatMap { held[$0] ?? [] }.compactMap(\.current.outage)
      for note in staleness.notes(for: outages, now: .now) { await failed(note) }
      let before = (digests, values)
      let found = await renew(await due(), writes: false, failed)
      var changed: Set<Int> = []
      let splays = found.filter { TemplateChange(templates[$0]) != nil }.map { templates[$0].splay?.count ?? 0 }
      if let splay = splays.max() {
        // The files come after the splay: an agent that ends meanwhile leaves it to the next one to see the change.
        outdated.formUnion(found)
        writeAt = writeAt ?? ContinuousClock.now + .nanoseconds(Int64.random(in: 0...max(splay, 0)))
      } else if !found.isEmpty {
        changed = await renew(found, writes: true, failed)
      }
      if let writeAt, writeAt <= .now { changed.formUnion(await writeBatch(failed)) }
      if Task.isCancelled { return }
      guard !changed.isEmpty || (digests, values) != before else { continue }
      await written(
        Batch(changes: TemplateChange.merged(changed.sorted().map { templates[$0] }), digests: digests, values: values))
    }
  }

  /// Writes the batch, and then the templates that read its files.
  /// - Returns: the templates whose files have changed.
  private mutating func writeBatch(_ failed: @Sendable (String) async -> Void) async -> Set<Int> {
    var changed: Set<Int> = []
    var next = outdated.union(await due())
    (outdated, writeAt) = ([], nil)
    // No chain of templates that read each other's files is longer than this, unless it is a cycle.
    for _ in templates.indices where !next.isEmpty {
      changed.formUnion(await renew(next, writes: true, failed))
      next = await due()
    }
    for index in next { sources[index] = nil }
    return changed
  }

  /// Looks at the sources.
  /// - Returns: the templates whose sources have changed and whose `wait` is over.
  private mutating func due() async -> Set<Int> {
    let current = await statuses(sources)
    let now = ContinuousClock.now
    for index in watched {
      let hasChanged = current[index] != nil && current[index] != seen[index]
      if hasChanged { settling[index]?.noteChange(at: now) }
      if settling[index] == nil, hasChanged || sources[index] == nil {
        settling[index] = Debounce(all.settings.effectiveWait(templates[index].wait), now: now)
      }
      seen[index] = current[index]
    }
    let due = Set(settling.filter { $0.value.isDue(at: now) }.keys)
    for index in due { settling[index] = nil }
    return due
  }

  /// Renders templates, all with the same answers of their sources.
  /// - Returns: those whose files differ from the result, or did before they were written.
  private mutating func renew(
    _ indexes: Set<Int>, writes: Bool, _ failed: @Sendable (String) async -> Void
  ) async -> Set<Int> {
    var differing: Set<Int> = []
    var answers: TemplateRendering.Answers = [:]
    for index in indexes.sorted() where !Task.isCancelled {
      do throws(ClientError) {
        var problem: ClientError?
        if try await renew(index, writes: writes, sharing: &answers, problem: &problem) { differing.insert(index) }
        if let problem { throw problem }
        problems[index] = nil
      } catch {
        if Task.isCancelled { break }
        // What this host refused may go well the next time.
        if error.code == .system { sources[index] = nil }
        if problems[index] != error.message { await failed(error.message) }
        problems[index] = error.message
      }
    }
    return differing
  }

  private mutating func renew(
    _ index: Int, writes: Bool, sharing answers: inout TemplateRendering.Answers, problem: inout ClientError?
  ) async throws(ClientError) -> Bool {
    let rendering = all.rendering(templates[index])
    let (result, problemOfNewer) = try await all.render(
      index, holding: &values, digest: &digests[String(index)], sharing: answers)
    problem = problemOfNewer
    answers = result.answers
    await remember(result.sources, of: index)
    if let problem = result.problem { throw problem }
    // When a variable has gone or a source is away, the file stays as it is.
    guard result.missing.isEmpty, result.inputDigest != digests[String(index)] else { return false }
    let differs = try await BlockingPool.node.run { () throws(ClientError) in
      let differs: Bool = try !rendering.isWritten(result.text)
      if writes || !differs { try rendering.write(result.sideFiles, durable: true) }
      if writes, differs { try rendering.write(result.text, durable: true) }
      return differs
    }
    if writes || !differs { digests[String(index)] = result.inputDigest }
    return differs
  }

  private mutating func remember(_ source: TemplateSources, of index: Int) async {
    (sources[index], held[index]) = (source, source.answers)
    var status = await statuses([index: source])[index]
    status?.answers = source.answers.map(\.reading.version)
    seen[index] = status
  }

  private func statuses(_ sources: [Int: TemplateSources]) async -> [Int: TemplateSources.Status] {
    var statuses = await BlockingPool.node.run {
      sources.mapValues { TemplateSources.Status(files: $0.files.map { place in try? place.status() }) }
    }
    for (index, source) in sources { statuses[index]?.answers = source.answers.map(\.current.version) }
    return statuses
  }
}

extension TaskPath {
  /// What is known of the file there; no link is followed.
  package func status() throws(SystemError) -> FileStatus {
    let root = try FileDescriptor.open(base, [.path, .directory, .noFollow])
    return try root.open(beneath: relative.isEmpty ? "." : relative, [.path, .noFollow]).status()
  }
}
