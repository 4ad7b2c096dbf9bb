internal import Codec
internal import Linux
internal import Model

/// `job dispatch -each`. It keeps no state of its own: the jobs on the servers say which rows have run.
struct SweepCommand {
  private let invocation: Invocation
  private let jobs: SweepJobs
  private let rows: [SweepRow]
  private let common: JobDispatchRequest

  private var terminal: Terminal { invocation.terminal }

  /// Listing the jobs costs the servers more the more there are, so a large sweep asks less often.
  private static let pausePerRow: Int64 = 500_000

  /// - Parameter common: what the flags and the payload ask of every dispatch.
  init(file path: String, common: JobDispatchRequest, namespace: String, _ invocation: Invocation) throws {
    if !common.idPrefixTemplate.isEmpty { throw UsageError("-each chooses the IDs itself; remove -id-prefix-template") }

    let parent: Job = try invocation.client.get("/v1/job/\(common.jobID.pathEncoded)", namespace: namespace)
    guard let parameters = parent.parameterizedJob, parent.isParameterized, parent.periodic == nil else {
      throw CommandFailure("-each needs a job that is parameterized and not periodic, and \"\(parent.id)\" is not")
    }

    let name: String = path == "-" ? "standard input" : path
    let file: SweepFile = try .init(LocalFile.read(path), name: name, for: parameters, common: common.meta)
    for warning in file.warnings { invocation.terminal.printError("Warning: \(warning)") }

    let token: String = invocation.parsed.value("idempotency-token") ?? ""
    rows = SweepRow.identify(file.rows, common: Array(token.utf8) + [0] + (common.payload?.bytes ?? []))
    jobs = SweepJobs(parent: parent, client: try invocation.client.keepingConnections())
    self.common = common
    self.invocation = invocation
  }

  /// - Returns: the exit status.
  func run() throws -> Int32 {
    let known: [String: SweepRow.Launch] = try jobs.lastLaunches()
    let waits: Bool = invocation.has("wait") && !invocation.has("detach")

    guard invocation.has("retry-failed") else {
      try dispatchNew(besides: known)
      return waits ? try wait(for: rows) : 0
    }

    let dispatched: [SweepRow] = rows.filter { known[$0.key] != nil }
    try retryFailed(among: dispatched, known)
    let status: Int32 = waits ? try wait(for: dispatched) : 0
    if dispatched.count == rows.count { return status }

    terminal.printError(
      "The servers know no job for \(counted(rows.count - dispatched.count, "row")): never dispatched, or collected "
        + "since. Without -retry-failed, the command runs those.")
    return 1
  }

  private func dispatchNew(besides known: [String: SweepRow.Launch]) throws {
    let new: [SweepRow] = rows.filter { known[$0.key] == nil }
    try jobs.dispatch(new.map { ($0, 1) }, common: common)

    let earlier: String = new.count == rows.count ? "" : "; \(rows.count - new.count) had been dispatched before"
    terminal.print("Dispatched \(new.count) of \(counted(rows.count, "row"))\(earlier)")
  }

  private func retryFailed(among rows: [SweepRow], _ known: [String: SweepRow.Launch]) throws {
    let results: [String: SweepJobs.Result] = try jobs.results(of: rows.compactMap { known[$0.key] })
    let failed: [SweepRow] = rows.filter { (results[$0.key] ?? .succeeded) != .succeeded }

    try jobs.dispatch(failed.map { ($0, (known[$0.key]?.number ?? 0) + 1) }, common: common)
    terminal.print("Dispatched \(counted(failed.count, "failed row")) again")
  }

  // MARK: Waiting

  private func wait(for rows: [SweepRow]) throws -> Int32 {
    var launches: [String: SweepRow.Launch] = [:]
    var results: [String: SweepJobs.Result] = [:]
    var shown: String = ""
    var pacer = PollPacer(invocation.client)

    while true {
      var progress: String
      var isCurrent: Bool = true
      do {
        launches = try jobs.lastLaunches()
        let open: [SweepRow] = rows.filter { results[$0.key] == nil }
        results.merge(try jobs.results(of: open.compactMap { launches[$0.key] })) { _, new in new }
        for row in open where launches[row.key] == nil { results[row.key] = .failed(reason: "its job was purged") }

        let succeeded: Int = results.values.count { $0 == .succeeded }
        progress = "\(succeeded) succeeded, \(results.count - succeeded) failed, \(rows.count - results.count) to go"
      } catch {
        // The wait outlasts an agent's restart and an election.
        if (error as? APIError)?.isAboutPermission == true || error is CodecError { throw error }
        progress = "Failed to read the jobs, retrying: \(error)"
        isCurrent = false
      }

      if progress != shown { terminal.print(progress) }
      shown = progress
      if results.count == rows.count { return report(results, of: rows, launches) }

      Clock.sleep(nanoseconds: Int64(rows.count) * Self.pausePerRow)
      pacer.pause(untilWrite: isCurrent)
    }
  }

  private func report(
    _ results: [String: SweepJobs.Result], of rows: [SweepRow], _ launches: [String: SweepRow.Launch]
  ) -> Int32 {
    let table: [[String]] = rows.compactMap { row in
      guard case .failed(let reason) = results[row.key] else { return nil }
      let values: [String] = row.meta.filter { common.meta[$0.key] == nil }.map { "\($0.key)=\($0.value)" }
      return [String(row.line), values.sorted().joined(separator: " "), launches[row.key]?.jobID ?? "", reason]
    }
    if table.isEmpty { return 0 }

    terminal.print("")
    terminal.print(Table.columns(["Line", "Values", "Job ID", "Reason"], table))
    terminal.printError("\(counted(table.count, "row")) failed. To run only those again, add -retry-failed.")
    return 1
  }
}
