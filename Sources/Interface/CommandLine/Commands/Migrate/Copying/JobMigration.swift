internal import Codec
internal import HTTP
internal import Model

/// Jobs in a migration.
extension Migration {
  func copy(_ source: SourceJob) throws {
    try record("job", source.id, in: source.namespace) { result in
      let imported: ImportedJob
      do { imported = try ImportedJob(json: source.json) } catch {
        return result.obstacles.append("the job cannot be read: \(error)")
      }
      result.notes += imported.notes
      var job: Job = imported.job
      if options.isDryRun { result.differences = JobDifference.findings(in: job) }
      let old: Job? = try target.optional("/v1/job/\(job.id.pathEncoded)", namespace: source.namespace)
      // Once a job is here, whether it runs is decided here.
      job.stop = old.map { $0.stop == true } ?? (options.stopsJobs || job.stop == true)
      let hasCurrent: Bool = try old != nil && options.version == nil && isCurrentVersionHere(source, stop: job.stop)
      if hasCurrent {
        result.notes.append("version \(source.current.number("Version")) is here, although it is not stable in Nomad")
        result.status = .unchanged
      } else {
        explainVersion(of: source, &result)
        do { try register(job, source, replacing: old, &result) } catch let error as APIError
          where error.status.rawValue < 500
        {
          result.refuse(error)
        }
      }
      try copyTags(of: source, isChosenHere: result.isHere && !hasCurrent, &result)
      try listChores(of: job, source, &result)
    }
  }

  /// Whether the operator has gone on to the version that was not chosen, which no later run must undo.
  private func isCurrentVersionHere(_ source: SourceJob, stop: Bool?) throws -> Bool {
    guard !source.isCurrent, var job = try? ImportedJob(json: JSON.encode(source.current)).job else { return false }
    job.stop = stop
    do { return try plan(job).diff?.type == DiffType.none } catch let error as APIError
      where error.status.rawValue < 500
    {
      return false
    }
  }

  private func explainVersion(of source: SourceJob, _ result: inout MigrationResult) {
    let current: UInt64 = source.current.number("Version")
    if options.version != nil {
      result.notes.append("this is version \(source.version)")
    } else if let rollout = source.rollout, source.isCurrent {
      result.notes.append("this is version \(current), which \(rollout) in Nomad; the job has no stable version")
    } else if let rollout = source.rollout {
      result.notes.append("this is the stable version \(source.version); version \(current) \(rollout) in Nomad")
      result.ask(
        "Their newest version has not been rolled out in Nomad, so the stable one was taken. If you want the newest, "
          + "this deploys it here.", [commands.migrate(version: current, of: source)])
    }
  }

  private func register(_ job: Job, _ source: SourceJob, replacing old: Job?, _ result: inout MigrationResult) throws {
    let isSame: Bool? = try old.map { _ in try plan(job).diff?.type == DiffType.none }
    if isSame != true || options.isDryRun {
      let problems: [String] = try problems(of: job, notes: &result.notes)
      guard problems.isEmpty || isSame == true else { return result.obstacles = problems }
    }
    let shortages: [String] = isSame == true ? [] : try shortages(of: job)
    try settle(&result, isSame: isSame == false && options.version != nil ? nil : isSame) {
      var request = JobRegisterRequest()
      (request.job, request.submission) = (job, source.submission)
      (request.enforceIndex, request.jobModifyIndex) = (true, old?.jobModifyIndex ?? 0)
      try target.send("/v1/jobs", body: request, namespace: source.namespace)
    }
    if [.wouldCopy, .copied].contains(result.status), shortages.isEmpty, job.stop != true {
      startingPlugins.formUnion(job.taskGroups.flatMap(\.tasks).compactMap { $0.csiPluginConfig?.id })
    }
    if result.status == .wouldCopy {
      result.status = shortages.isEmpty ? .wouldRun : .wouldNotRun
      result.obstacles = shortages
      if hasPendingMetadata, !shortages.isEmpty {
        result.notes.append("it was planned without the node metadata that a real run copies first")
      }
    } else if result.status == .copied, !shortages.isEmpty {
      result.notes += shortages
      result.ask(
        "No node here can run all of them yet, for the reasons above.",
        job.stop == true ? [] : [commands.serai("job why", in: source.namespace, source.id)])
    }
  }

  /// A version can only be registered as the newest, so the tags of the others stay behind.
  private func copyTags(of source: SourceJob, isChosenHere: Bool, _ result: inout MigrationResult) throws {
    guard !source.tags.isEmpty else { return }
    let path: String = "/v1/job/\(source.id.pathEncoded)/versions"
    let here: JobVersionsResponse? = try target.optional(path, namespace: source.namespace)
    let names: [String] = here?.versions.compactMap { $0.versionTag?.name } ?? []
    let own: String? = isChosenHere ? source.tags.first(where: \.isChosen)?.name : nil
    for tag in source.tags where !names.contains(tag.name) {
      if tag.name != own {
        result.notes.append("version \(tag.version), tagged \"\(tag.name)\", is left out")
        let file: String = "\(source.namespace)-\(source.id)-\(tag.name).json".replacing("/", with: "_")
        result.ask(
          "They have other tagged versions. This saves those; while Nomad is up, migrate's -job and -version run one here.",
          [
            commands.nomad("job inspect", in: source.namespace, "-version", "\(tag.version)", source.id)
              + " >\(shellWord(file))"
          ])
      } else if result.status == .unchanged {
        result.ask(
          "Their version has a tag in Nomad that it lacks here.",
          [
            commands.serai(
              "job tag apply", in: source.namespace, "-name", tag.name, "-description", tag.description, source.id)
          ])
      } else {
        var request = JobTagRequest()
        (request.name, request.description) = (tag.name, tag.description)
        if !options.isDryRun {
          try target.send("\(path)/\(tag.name.pathEncoded)/tag", body: request, namespace: source.namespace)
        }
        result.notes.append("it keeps its tag \"\(tag.name)\"")
      }
    }
  }

  /// Why the servers would refuse the job.
  private func problems(of job: Job, notes: inout [String]) throws -> [String] {
    var request = JobValidateRequest()
    request.job = try standIn(for: job)
    let answer: JobValidateResponse = try target.put(
      "/v1/validate/job", body: request, namespace: request.job?.namespace)
    // A dry run has not yet written the settings that end this warning.
    let willOversubscribe: Bool =
      oversubscribesInNomad(pool: job.nodePool) == true
      && (isPending("scheduler", "configuration") || isPending("node pool", job.nodePool ?? ""))
    notes += answer.warnings.split(separator: "\n").map(String.init).filter {
      !(willOversubscribe && $0.contains("memory oversubscription is not enabled"))
    }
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

  /// The job in the default namespace and pool, and without its volumes, where a dry run has not created them.
  private func standIn(for given: Job) throws -> Job {
    var job: Job = given
    if let name = job.namespace, isPending("namespace", name) { job.namespace = "default" }
    if let name = job.nodePool, isPending("node pool", name),
      try target.optional("/v1/node/pool/\(name.pathEncoded)") as NodePool? == nil
    {
      job.nodePool = "default"
    }
    for place in job.taskGroups.indices {
      let pending: [String] = job.taskGroups[place].volumes.filter { isPending($0.value, in: given.namespace) }.map(
        \.key)
      for name in pending { job.taskGroups[place].volumes[name] = nil }
      for task in job.taskGroups[place].tasks.indices {
        job.taskGroups[place].tasks[task].volumeMounts.removeAll { pending.contains($0.volume ?? "") }
      }
    }
    return job
  }

  private func isPending(_ request: VolumeRequest, in namespace: String?) -> Bool {
    let (name, namespace) = (request.source + (request.perAlloc ? "[0]" : ""), namespace ?? "default")
    guard request.type != "csi" else { return isPending("CSI volume", name, in: namespace) }
    return inventory.hostVolumes.contains {
      $0.volume.name == name && isPending("host volume", title(of: $0.volume), in: namespace)
    }
  }

  private func plan(_ job: Job) throws -> JobPlanResponse {
    var request = JobPlanRequest()
    (request.job, request.diff) = (job, true)
    return try target.put("/v1/job/\(job.id.pathEncoded)/plan", body: request, namespace: job.namespace)
  }
}
