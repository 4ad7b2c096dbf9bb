internal import Codec
internal import HTTP
internal import Model

/// Jobs in a migration.
extension Migration {
  func copy(_ source: SourceJob) throws {
    try record("job", source.id, in: source.namespace) { result in
      let imported: ImportedJob
      do { imported = try ImportedJob(json: source.json(of: source.chosen)) } catch {
        return result.obstacles.append("the job cannot be read: \(error)")
      }
      result.notes += imported.notes
      var job: Job = imported.job
      if options.isDryRun { result.differences = JobDifference.findings(in: job) }
      let old: Job? = try target.optional("/v1/job/\(job.id.pathEncoded)", namespace: source.namespace)
      if old == nil || old?.stop == true {
        result.notes += imported.stopNote.map { [$0] } ?? []
      } else if source.current["Stop"] == true {
        result.notes.append("it is stopped in Nomad, but not here")
      }
      // Once a job is here, whether it runs is decided here.
      job.stop = old.map { $0.stop == true } ?? (options.stopsJobs || job.stop == true)
      let hasCurrent: Bool = try old != nil && options.version == nil && isCurrentVersionHere(source, stop: job.stop)
      if hasCurrent {
        result.notes.append("Nomad's newest version is here, although it is not stable there")
        result.status = .unchanged
      } else {
        explainVersion(of: source, &result)
        do { try register(job, source, replacing: old, &result) } catch let error as APIError
          where error.status.rawValue < 500
        {
          refuse(&result, error)
        }
      }
      try copyTags(of: source, isChosenHere: result.isHere && !hasCurrent, &result)
      try listChores(of: job, source, &result)
    }
  }

  /// Whether the operator has gone on to the version that was not chosen, which no later run must undo.
  private func isCurrentVersionHere(_ source: SourceJob, stop: Bool?) throws -> Bool {
    guard !source.isCurrent, var job = try? ImportedJob(json: source.json(of: source.current)).job else { return false }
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
        "<Its|Their> newest version has not been rolled out in Nomad, so the stable one was taken. If you want the newest, "
          + "this deploys it here.", [commands.migrate(version: current, of: source)])
    }
  }

  private func register(_ job: Job, _ source: SourceJob, replacing old: Job?, _ result: inout MigrationResult) throws {
    let diff: JobDiff? = try old.flatMap { _ in try plan(job).diff }
    let isSame: Bool? = old.map { _ in diff?.type == DiffType.none }
    if isSame != true || options.isDryRun {
      let problems: [String] = try problems(of: job, notes: &result.notes)
      guard problems.isEmpty || isSame == true else { return result.obstacles = problems }
    }
    let shortages: [String] = isSame == true ? [] : try shortages(of: job, notes: &result.notes)
    try settle(&result, isSame: isSame == false && options.version != nil ? nil : isSame, in: diff?.places ?? []) {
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
    } else if result.status == .copied, !shortages.isEmpty {
      result.notes += shortages
      result.ask(
        "No node here can run all of <it|them> yet, for the reasons above.",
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
          "<It has|They have> other tagged versions. This saves those; while Nomad is up, migrate's -job and -version run one here.",
          [
            commands.nomad("job inspect", in: source.namespace, "-version", "\(tag.version)", source.id)
              + " >\(shellWord(file))"
          ])
      } else if result.status == .unchanged, here?.versions.first?.versionTag != nil {
        result.ask(
          "<Its|Their> version has one tag in Nomad and another here.",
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
        // An earlier run may have ended between the job and its tag.
        if result.status == .unchanged { result.status = options.isDryRun ? .wouldCopy : .copied }
        result.notes.append("it keeps its tag \"\(tag.name)\"")
      }
    }
  }
}

extension JobDiff {
  /// The fields and blocks that change, such as `web.Count`. Their values may be secret.
  fileprivate var places: [String] {
    func changed(_ prefix: String, _ fields: [FieldDiff], _ objects: [ObjectDiff]) -> [String] {
      (fields.filter { $0.type != .none }.map(\.name) + objects.filter { $0.type != .none }.map(\.name)).map {
        prefix + $0
      }
    }
    return changed("", fields, objects)
      + taskGroups.flatMap { group -> [String] in
        guard group.type == .edited else { return group.type == .none ? [] : ["group \(group.name)"] }
        return changed(group.name + ".", group.fields, group.objects)
          + group.tasks.flatMap { task -> [String] in
            let name: String = "\(group.name).\(task.name)"
            guard task.type == .edited else { return task.type == .none ? [] : ["task \(name)"] }
            return changed(name + ".", task.fields, task.objects)
          }
      }
  }
}
