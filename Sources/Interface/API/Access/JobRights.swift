internal import Client
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Rights that depend on a job's contents. Those to its volumes are asked of whoever decides what the job does, not of those who
/// dispatch, scale or evaluate it afterwards.
extension Right {
  /// Registering the job in the body.
  static let registration: Right = checked(.submitJob, .registerJob) { request, _ in
    let body = try request.keptBody(JobRegisterRequest.self)
    guard let job = body.job.map({ request.placed($0, body.namespace) }) else { return }
    let namespace: String = request.namespace(of: job)
    try request.require(.submitJob, .registerJob, on: namespace)
    try request.requireVolumes(of: job, in: namespace)
  }

  /// Planning the job in the body.
  static let plan: Right = checked(.submitJob, .planJob) { request, _ in
    let body = try request.keptBody(JobPlanRequest.self)
    guard let job = body.job.map({ request.placed($0, body.namespace) }) else { return }
    try request.require(.submitJob, .planJob, on: request.namespace(of: job))
  }

  /// Validating the job in the body.
  static let validation: Right = checked(.readJob) { request, _ in
    let body = try request.keptBody(JobValidateRequest.self)
    guard let job = body.job.map({ request.placed($0, body.namespace) }) else { return }
    try request.require(.readJob, on: request.namespace(of: job))
  }

  /// Registering an earlier version again, with the volumes that it had.
  static let revert: Right = checked(.submitJob, .revertJob) { request, context in
    try request.require(.submitJob, .revertJob, on: request.singleNamespace)
    let body = try request.keptBody(JobRevertRequest.self)
    guard let target = try context.theServer().reader.job(request.jobKey)?.version(toRevertTo: body) else { return }
    try request.requireVolumes(of: target, in: request.singleNamespace)
  }

  /// Stopping a job, or purging it.
  static let deregistration: Right = checked(.submitJob, .deregisterJob, .purgeJob) { request, _ in
    let capabilities: [Capability] =
      try request.flag("purge") ? [.submitJob, .purgeJob] : [.submitJob, .deregisterJob, .purgeJob]
    try request.require(anyOf: capabilities, on: request.singleNamespace)
  }

  /// Running a command in a task of the allocation that the path or the query names. Without isolation that is a command on
  /// the node.
  static func exec(parameter: String) -> Right {
    var right: Right = checked(.allocExec) { request, context in
      guard let id = Identifier(request.parameters[parameter] ?? request.query[parameter] ?? "") else { return }
      var found: Allocation? = context.server?.reader.allocation(id)?.value.allocation(includingJob: true)
      if found == nil { found = await context.client?.allocation(id) }
      guard let allocation = found else { return }
      try request.require(.allocExec, on: allocation.namespace)
      let named: String = request.query["task"] ?? ""
      let tasks: [JobTask] = allocation.job?.taskGroups.first { $0.name == allocation.taskGroup }?.tasks ?? []
      if tasks.contains(where: { (named.isEmpty || $0.name == named) && $0.mayRunOnHost }) {
        try request.require(.allocNodeExec, on: allocation.namespace)
      }
    }
    right.namespaceOfObject = allocation(parameter: parameter).namespaceOfObject
    return right
  }
}

extension JobTask {
  /// Only its node knows how an external driver isolates a task.
  fileprivate var mayRunOnHost: Bool {
    driver == "raw_exec" || DriverConfig.keys(of: driver) == nil && driver != MeshTask.driver
  }
}

extension APIRequest {
  /// The namespace that a server registers `job` in.
  func namespace(of job: Job) -> String { job.namespace.flatMap { $0.isEmpty ? nil : $0 } ?? namespace }

  /// Throws a 403 unless the caller may use the volumes and plugins of `job`.
  fileprivate func requireVolumes(of job: Job, in namespace: String) throws(APIError) {
    for group in job.taskGroups {
      for volume in group.volumes.values {
        if volume.type == "csi" {
          try require(.csiMountVolume, on: namespace)
          try require(.pluginRead)
        } else {
          try require(
            anyOf: volume.readOnly ? [.mountReadOnly, .mountReadWrite] : [.mountReadWrite], on: volume.source)
        }
      }
      // A mount that propagates to the host changes what the host sees in the volume, as writing does.
      for volume in group.bidirectionalVolumes { try require(.mountReadWrite, on: volume.source) }
      if group.tasks.contains(where: { $0.csiPluginConfig != nil }) { try require(.csiRegisterPlugin, on: namespace) }
    }
  }
}

extension StoredJob {
  fileprivate func version(toRevertTo request: JobRevertRequest) -> Job? {
    let tag: String = request.taggedVersion
    return (tag.isEmpty ? version(request.jobVersion) : versions.first { $0.tag?.name == tag })?.spec.value
  }
}
