internal import Codec
internal import HTTP
internal import Model
internal import State

/// Which requests are answered on the thread that read them. Waking a thread of the pool, and being woken by it, takes longer
/// than a small answer. But that thread also serves other connections: see `HTTPHandling.inline`.
extension Route {
  /// Counts the records that an answer is made from. Counting must take no longer in a large state than in a small one.
  typealias RecordCount = @Sendable (APIRequest, StateReader) -> Int

  enum InlineRule: Sendable {
    case never
    /// One small record is read or changed, however large the state is.
    case always
    case whileFew(RecordCount)
  }

  /// So many records are encoded in a fraction of a millisecond.
  static let mostInlineRecords: Int = 32
  /// The largest body that is read in no time.
  private static let mostInlineBodyBytes: Int = 16 << 10

  /// The same route, answered on the thread that read the request.
  func inline() -> Route {
    var route: Route = self
    route.inlineRule = .always
    return route
  }

  /// The same route, answered on the thread that read the request while it has few records to read.
  func inline(counting records: @escaping RecordCount) -> Route {
    var route: Route = self
    route.inlineRule = .whileFew(records)
    return route
  }

  /// - Parameter state: nil on an agent that is no server.
  func runsInline(_ request: APIRequest, in state: @autoclosure () -> StateReader?) -> Bool {
    guard request.http.body.count <= Self.mostInlineBodyBytes else { return false }

    switch inlineRule {
    case .never: return false
    case .always: return true
    case .whileFew(let records):
      // A blocking query reads a later state than this one, and a filter can take any time for each record.
      guard request.query["index"] == nil, request.query["filter"] == nil, let state = state() else { return false }
      return records(request, state) <= Self.mostInlineRecords
    }
  }
}

/// The counts that several routes share. A job's specification counts for more the more groups and bytes it has.
enum InlineRecords {
  /// So much text, as of a template, is encoded in about the time of one record.
  private static let bytesPerRecord: Int = 4 << 10
  private static let tooMany: Int = Route.mostInlineRecords + 1

  /// The job that the path names, with its allocations, evaluations and deployments.
  static func ofJob(_ request: APIRequest, _ state: StateReader) -> Int {
    let key: JobKey = request.jobKey
    let specification: Int = state.job(key).map { records(in: $0.versions[0]) } ?? 0
    let allocations: Int = state.allocationsByJob[key]?.count ?? 0
    let evaluations: Int = state.evaluationsByJob[key]?.count ?? 0
    let deployments: Int = state.deploymentsByJob[key]?.count ?? 0
    return specification + allocations + evaluations + deployments
  }

  /// The jobs that have the query's prefix, which the command line looks up before most commands.
  static func ofJobList(_ request: APIRequest, _ state: StateReader) -> Int {
    guard let range = request.namespaceRange(JobKey.init) else {
      guard state.jobs.count <= Route.mostInlineRecords else { return tooMany }
      return state.jobs.reduce(0) { sum, entry in sum + records(in: entry.value.versions[0]) }
    }

    var sum: Int = 0
    for (key, job) in state.jobs.from(range.lowerBound) {
      guard range.contains(key), sum <= Route.mostInlineRecords else { break }
      sum += records(in: job.versions[0])
    }
    return sum
  }

  /// The allocation that the path names, which is shown with its job.
  static func ofAllocation(_ request: APIRequest, _ state: StateReader) -> Int {
    Identifier(request.parameter("id")).map { records(inJobOf: $0, state) } ?? 0
  }

  /// The allocations of the node that the path names, each with its job.
  static func onNode(_ request: APIRequest, _ state: StateReader) -> Int {
    guard let node = Identifier(request.parameter("id")), let allocations = state.allocationsByNode[node] else {
      return 0
    }
    guard allocations.count <= Route.mostInlineRecords else { return tooMany }

    return allocations.reduce(0) { sum, entry in sum + records(inJobOf: entry.key, state) }
  }

  /// The instances of the service that the path names.
  static func ofService(_ request: APIRequest, _ state: StateReader) -> Int {
    guard request.namespace != "*" else { return tooMany }
    return state.services[ServiceKey(request.namespace, request.parameter("name"))]?.allocationCount ?? 0
  }

  private static func records(inJobOf id: Identifier, _ state: StateReader) -> Int {
    guard let allocation = state.allocation(id)?.value else { return 0 }

    // An allocation can outlive its version, whose size is then unknown.
    let index: UInt64? = allocation.job.value.jobModifyIndex
    let version = state.job(allocation.jobKey)?.versions.first { $0.spec.value.jobModifyIndex == index }
    return version.map(records) ?? tooMany
  }

  private static func records(in version: StoredJob.Version) -> Int {
    max(1, version.spec.value.taskGroups.count) + version.specBytes / bytesPerRecord
  }
}

extension APIRequest {
  /// The number of records that an index lists for the id in the path.
  func members(in index: OrderedTable<Identifier, StateReader.IdentifierSet>) -> Int {
    Identifier(parameter("id")).flatMap { index[$0]?.count } ?? 0
  }
}
