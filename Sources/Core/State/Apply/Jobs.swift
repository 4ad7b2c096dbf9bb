import Codec
import Model

extension State {
  mutating func apply(_ payload: JobRegistration, _ changes: inout Changes) throws(StateError) {
    try check(payload)
    let pending: Deployment? = pendingDeployment(for: payload)
    register(
      payload.job, submission: payload.submission, kept: payload.keptVersions ?? Self.keptJobVersions, for: pending,
      isForced: payload.forcesVersion,
      &changes)
    if let pending { begin(pending, &changes) }
    put(payload.evaluations, &changes)
  }

  func check(_ payload: JobRegistration) throws(StateError) {
    let namespace = payload.job.namespace ?? "default"
    guard reader.namespace(namespace) != nil else { throw .noSuchNamespace(namespace) }
    let pool = payload.job.nodePool ?? "default"
    guard pool.isEmpty || reader.nodePool(pool) != nil else { throw .noSuchNodePool(pool) }
    guard !payload.job.id.isEmpty else { throw .malformed("a job has no id") }
    guard payload.job.taskGroups.count <= Int(UInt16.max) else {
      throw .malformed("a job has \(payload.job.taskGroups.count) groups, at most 65535 are possible")
    }
    if let expected = payload.expectedIndex {
      let found = reader.job(JobKey(namespace, payload.job.id))?.spec.value.jobModifyIndex ?? 0
      guard found == expected else { throw .indexMismatch(expected: expected, found: found) }
    }
  }

  /// Adds a job or, if its specification differs from the current one, a version.
  /// - Parameters:
  ///   - kept: how many versions without a tag are kept; nil for as many as before.
  ///   - pending: the deployment of a multiregion rollout, which needs a version even if nothing differs.
  mutating func register(
    _ job: Job, submission: JobSubmission? = nil, kept: Int? = nil, for pending: Deployment? = nil,
    isForced: Bool = false,
    _ changes: inout Changes
  ) {
    let key = JobKey(job.namespace ?? "default", job.id)
    var spec = Self.withoutServersFields(job)
    spec.namespace = key.namespace
    if var stored = reader.jobs[key] {
      if pending == nil, !isForced, Self.withoutServersFields(stored.spec.value) == spec {
        return touchedJobs.append(key)
      }
      let previous = stored.spec.value
      setParent(of: key, from: previous.parentID, to: spec.parentID)
      if let kept { stored.keptVersions = max(kept, 1) }
      addVersion(spec, submitTime: job.submitTime, to: &stored, sparing: pending?.precedingVersion)
      stored.versions[0].submission = submission.map { Shared($0) }
      put(stored, key, &changes)
      reviseHostVolumeClaims(of: key, after: previous, &changes)
    } else {
      complete(&spec, version: 0, createIndex: reader.index, submitTime: job.submitTime)
      let version = StoredJob.Version(spec: Shared(spec), submission: submission.map { Shared($0) })
      var stored = StoredJob(versions: [version], status: .pending, modifyIndex: reader.index)
      if let kept { stored.keptVersions = max(kept, 1) }
      stored.dependencies = dependencyProgress(of: spec, after: nil)
      setParent(of: key, from: nil, to: spec.parentID)
      put(stored, key, &changes)
    }
    touchedJobs.append(key)
    changes.tables.formUnion([.jobVersions, .jobSummaries])
  }

  /// - Parameter spared: a version that is kept however old it is.
  private func addVersion(_ spec: Job, submitTime: Int64?, to stored: inout StoredJob, sparing spared: UInt64? = nil) {
    var spec = spec
    let current = stored.spec.value
    complete(
      &spec, version: (current.version ?? 0) + 1, createIndex: current.createIndex ?? reader.index,
      submitTime: submitTime)
    stored.dependencies = dependencyProgress(of: spec, after: stored)
    var spared: [UInt64?] = [spared ?? stored.dependencies?.value.precedingVersion]
    if keepsProvenVersions { spared += stored.provenVersions.map(\.spec.value.version) }

    stored.versions.insert(StoredJob.Version(spec: Shared(spec)), at: 0)
    // A job that was stopped starts afresh.
    if stored.isStopped {
      stored.records = nil
      stored.format6 = Format6Rollouts()
    }
    var untagged = 0
    let kept = stored.keptVersions
    stored.versions.removeAll { version in
      guard version.tag == nil else { return false }
      untagged += 1
      return untagged > kept && !spared.contains(version.spec.value.version)
    }
    // A dead job that is registered anew is pending until something of it runs.
    if stored.status == .dead { stored.status = .pending }
    stored.modifyIndex = reader.index
  }

  mutating func notePromotion(of deployment: Deployment) {
    let key: JobKey = .init(deployment.namespace, deployment.jobID)
    guard keepsProvenVersions, var stored = reader.jobs[key],
      stored.spec.value.createIndex == deployment.jobCreateIndex,
      let position = stored.versions.firstIndex(where: { $0.spec.value.version == deployment.jobVersion })
    else { return }

    // The API does not show the mark, so the job gets no event.
    stored.versions[position].isPromoted = true
    reader.jobs.set(key, stored)
  }

  private func complete(_ spec: inout Job, version: UInt64, createIndex: UInt64, submitTime: Int64?) {
    spec.version = version
    spec.createIndex = createIndex
    spec.jobModifyIndex = reader.index
    spec.submitTime = submitTime ?? reader.time.nanoseconds
  }

  /// What the user wrote, without what servers fill in.
  static func withoutServersFields(_ job: Job) -> Job {
    var job = job
    job.status = nil
    job.statusDescription = nil
    job.stable = nil
    job.version = nil
    job.submitTime = nil
    job.createIndex = nil
    job.modifyIndex = nil
    job.jobModifyIndex = nil
    job.versionTag = nil
    job.nomadTokenID = nil
    if job.stop == false { job.stop = nil }
    return job
  }

  mutating func apply(_ payload: JobDeregistration, _ changes: inout Changes) throws(StateError) {
    let key = JobKey(payload.namespace, payload.jobID)
    guard var stored = reader.jobs[key] else { throw .noSuchJob(key) }
    if payload.purge {
      removeJob(key, &changes)
      removeRuns(ofJob: key, &changes)
    } else if !stored.isStopped {
      var spec = Self.withoutServersFields(stored.spec.value)
      spec.stop = true
      let status = stored.status
      let submission = payload.keepsSubmission ? stored.versions[0].submission : nil
      addVersion(spec, submitTime: nil, to: &stored)
      stored.versions[0].submission = submission
      stored.status = status
      put(stored, key, &changes)
      changes.tables.insert(.jobVersions)
    }
    touchedJobs.append(key)
    put(payload.evaluations, &changes)
  }

  mutating func apply(_ payload: JobStability, _ changes: inout Changes) throws(StateError) {
    let key = JobKey(payload.namespace, payload.jobID)
    guard let stored = reader.jobs[key] else { throw .noSuchJob(key) }
    guard stored.version(payload.version) != nil else { throw .noSuchJobVersion(key, payload.version) }
    setStable(key, payload.version, payload.stable, &changes)
  }

  /// Nothing happens when the job or the version is gone.
  mutating func setStable(_ key: JobKey, _ version: UInt64, _ stable: Bool, _ changes: inout Changes) {
    guard var stored = reader.jobs[key],
      let at = stored.versions.firstIndex(where: { $0.spec.value.version == version }),
      stored.versions[at].stable != stable
    else { return }
    stored.versions[at].stable = stable
    stored.modifyIndex = reader.index
    put(stored, key, &changes)
    changes.tables.insert(.jobVersions)
  }

  mutating func apply(_ payload: JobVersionTagging, _ changes: inout Changes) throws(StateError) {
    let key = JobKey(payload.namespace, payload.jobID)
    guard var stored = reader.jobs[key] else { throw .noSuchJob(key) }
    let tagged = stored.versions.firstIndex { $0.tag?.name == payload.tag.name }
    if let number = payload.version {
      guard let at = stored.versions.firstIndex(where: { $0.spec.value.version == number }) else {
        throw .noSuchJobVersion(key, number)
      }
      if let tagged, tagged != at {
        throw .tagInUse(payload.tag.name, version: stored.versions[tagged].spec.value.version ?? 0)
      }
      var tag = payload.tag
      tag.taggedTime = reader.time.nanoseconds
      stored.versions[at].tag = tag
    } else {
      guard let tagged else { throw .noSuchTag(payload.tag.name) }
      stored.versions[tagged].tag = nil
    }
    stored.modifyIndex = reader.index
    put(stored, key, &changes)
    changes.tables.insert(.jobVersions)
  }

  mutating func reap(_ payload: Reaping, _ changes: inout Changes) {
    for id in payload.allocations { removeAllocation(id, &changes) }
    for id in payload.evaluations { removeEvaluation(id, &changes) }
    for id in payload.deployments { removeDeployment(id, &changes) }
    notePasses(ofCollected: payload.nodes.compactMap { reader.node($0) }, &changes)
    for id in payload.nodes { removeNode(id, &changes) }
    for id in payload.csiPlugins { remove(Name(id), from: CSIPluginTable.self, &changes) }
    for name in payload.jobs { removeJob(JobKey(name.namespace, name.id), &changes) }
  }
}
