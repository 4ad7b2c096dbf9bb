internal import HTTP
internal import State

extension APIRequest {
  /// One page of the jobs that the query selects, by namespace and id.
  /// - Parameter isListed: a further condition on the jobs.
  func jobPage(
    _ state: StateReader, index: UInt64, withMeta: Bool, where isListed: (StoredJob) -> Bool = { _ in true }
  ) throws(APIError) -> HTTPResponse {
    let prefix: String = query["prefix"] ?? ""
    return try page(
      of: state.jobs, within: namespaceRange(JobKey.init), index: index,
      select: { $0.id.utf8.starts(with: prefix.utf8) && sees($0.namespace) && isListed($1) ? $1 : nil }, record: \.job,
      show: { state.listStub(of: $0, withMeta: withMeta) })
  }
}
