internal import HTTP
internal import State

extension APIRequest {
  /// One page of the jobs that the query selects, by namespace and id. Read forwards, it visits only the jobs from the
  /// page's token to the first one of the next page.
  /// - Parameter isListed: a further condition on the jobs.
  func jobPage(
    _ state: StateReader, index: UInt64, withMeta: Bool, where isListed: (StoredJob) -> Bool = { _ in true }
  ) throws(APIError) -> HTTPResponse {
    let prefix: String = query["prefix"] ?? ""
    let isReversed: Bool = try flag("reverse")
    let token: JobKey? = pageToken.map(Self.jobKey(ofToken:))
    let size: Int? = try pageSize
    let filter = try ListFilter(query["filter"])
    var start = JobKey(namespace == "*" ? "" : namespace, prefix)
    if let token, !isReversed { start = max(start, token) }
    var jobs: [StoredJob] = []
    for (key, job) in state.jobs.from(start) {
      let hasPrefix: Bool = key.id.utf8.starts(with: prefix.utf8)
      if namespace != "*", key.namespace != namespace || !hasPrefix { break }
      if isReversed, let token, token < key { break }
      guard hasPrefix, sees(key.namespace), isListed(job), try filter.selects(job.job) else { continue }
      jobs.append(job)
      if !isReversed, let size, jobs.count > size { break }
    }
    if isReversed { jobs.reverse() }
    return try firstPage(of: jobs, index: index, key: { "\($0.key.namespace).\($0.key.id)" }) {
      state.listStub(of: $0, withMeta: withMeta)
    }
  }

  /// The name of a namespace has no dot.
  private static func jobKey(ofToken token: String) -> JobKey {
    let parts: [String] = token.utf8.split(separator: UInt8(ascii: "."), maxSplits: 1, omittingEmptySubsequences: false)
      .map { String(decoding: $0, as: UTF8.self) }
    return JobKey(parts.first ?? "", parts.count == 2 ? parts[1] : "")
  }
}
