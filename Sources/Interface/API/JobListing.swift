internal import Codec
internal import HTTP
internal import State

extension APIRequest {
  /// One page of the jobs that the query selects, by namespace and id.
  /// - Parameter isListed: a further condition on the jobs.
  func jobPage(
    _ state: StateReader, _ context: APIContext, index: UInt64, withMeta: Bool,
    where isListed: (StoredJob) -> Bool = { _ in true }
  ) throws(APIError) -> HTTPResponse {
    let prefix: String = query["prefix"] ?? ""
    let filter: ListFilter = try .init(query["filter"])
    let found: [(key: JobKey, row: StoredJob)] = try pageRows(of: state.jobs, within: namespaceRange(JobKey.init)) {
      key, job throws(APIError) in
      guard key.id.utf8.starts(with: prefix.utf8), sees(key.namespace), isListed(job) else { return nil }
      return try filter.selects(job.job) ? job : nil
    }

    return try firstPage(
      of: found[...], index: index, key: \.key.token,
      write: { page, writer in
        if writer.isCompact {
          context.encodedJobs.write(page, of: state, withMeta: withMeta, to: &writer)
        } else {
          writer.writeList(of: page) { state.listStub(of: $0.row, withMeta: withMeta) }
        }
      })
  }
}
