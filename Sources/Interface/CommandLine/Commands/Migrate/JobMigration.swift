internal import Codec
internal import Model

/// Jobs in a migration.
extension Migration {
  func copy(_ source: MigrationInventory.SourceJob, _ result: inout MigrationResult) throws {
    let imported: ImportedJob
    do { imported = try ImportedJob(json: source.json) } catch {
      return result.obstacles.append("the job cannot be read: \(error)")
    }
    result.notes += imported.notes
    var job: Job = imported.job
    let old: Job? = try target.optional("/v1/job/\(job.id.pathEncoded)", namespace: source.namespace)
    // Once a job is here, whether it runs is decided here.
    job.stop = old.map { $0.stop == true } ?? (stopsJobs || job.stop == true)
    let isSame: Bool? = try old.map { _ in try plan(job).diff?.type == DiffType.none }
    if isSame != true {
      result.obstacles = try problems(of: job, notes: &result.notes)
      guard result.obstacles.isEmpty else { return }
    }
    let shortages: [String] = isSame == true ? [] : try shortages(of: job)
    try settle(&result, isSame: isSame) {
      var request = JobRegisterRequest()
      (request.job, request.submission) = (job, source.submission)
      (request.enforceIndex, request.jobModifyIndex) = (true, old?.jobModifyIndex ?? 0)
      try target.send("/v1/jobs", body: request, namespace: source.namespace)
    }
    if result.status == .wouldCopy {
      result.status = shortages.isEmpty ? .wouldRun : .wouldNotRun
      result.obstacles = shortages
    } else if result.status == .copied {
      result.notes += shortages
    }
  }

  /// Why the servers would refuse the job.
  private func problems(of job: Job, notes: inout [String]) throws -> [String] {
    var request = JobValidateRequest()
    request.job = try standIn(for: job)
    let answer: JobValidateResponse = try target.put(
      "/v1/validate/job", body: request, namespace: request.job?.namespace)
    notes += answer.warnings.split(separator: "\n").map(String.init)
    return answer.validationErrors
  }

  /// Why the present nodes could not run the job, or one launch of it, if it were the only one to be added.
  private func shortages(of given: Job) throws -> [String] {
    var job: Job = try standIn(for: given)
    guard job.nodePool == given.nodePool else { return ["no node has joined node pool \"\(given.nodePool ?? "")\""] }
    if job.periodic != nil || job.parameterizedJob != nil || job.namespace != given.namespace {
      // Another job of this name must not be taken for an earlier version.
      var random = SystemRandomNumberGenerator()
      job.id = "\(Identifier(using: &random))"
    }
    (job.stop, job.periodic, job.parameterizedJob) = (false, nil, nil)
    let answer: JobPlanResponse = try plan(job)
    let failures: [String] = answer.failedTGAllocs.sorted { $0.key < $1.key }.flatMap { group, metric in
      placementFailureLines(metric).map { "group \"\(group)\" cannot be placed: \($0.dropFirst(2))" }
    }
    guard failures.isEmpty, job.type == .system || job.type == .sysbatch else { return failures }
    let isPlaced: Bool = (answer.annotations?.desiredTGUpdates ?? [:]).values.contains {
      $0.place + $0.ignore + $0.inPlaceUpdate + $0.destructiveUpdate + $0.canary > 0
    }
    return isPlaced ? [] : ["no node is eligible for it"]
  }

  /// The job in the default namespace and pool, where a dry run has not created its own.
  private func standIn(for given: Job) throws -> Job {
    var job: Job = given
    if let name = job.namespace, isPending("namespace", name) { job.namespace = "default" }
    if let name = job.nodePool, isPending("node pool", name),
      try target.optional("/v1/node/pool/\(name.pathEncoded)") as NodePool? == nil
    {
      job.nodePool = "default"
    }
    return job
  }

  private func plan(_ job: Job) throws -> JobPlanResponse {
    var request = JobPlanRequest()
    (request.job, request.diff) = (job, true)
    return try target.put("/v1/job/\(job.id.pathEncoded)/plan", body: request, namespace: job.namespace)
  }
}
