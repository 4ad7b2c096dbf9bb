internal import Client
internal import HTTP
internal import Model
internal import State

/// Commands that a job's tasks name, and running them.
let jobActionRoutes: [Route] = [
  Route([.get], "/v1/job/:id*/actions", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(context, watching: [.job(key)]) {
      $0.jobs[key]?.modifyIndex ?? $0.index(of: .jobs)
    }
    guard let job = state.jobs[key]?.job else { throw APIError.notFound("job not found") }
    return try request.json(JobAction.all(of: job), headers: request.indexHeaders(index))
  }.inline(counting: InlineRecords.ofJob).measured("job.get_actions", "job.read"),
  Route([.get], "/v1/job/:id*/action", .queriedAllocation("allocID"), .exec(parameter: "allocID")) { request, context in
    let id = try request.queriedIdentifier("allocID")
    guard let name = request.query["action"], !name.isEmpty else {
      throw APIError.badRequest("no action is named: the query's action")
    }
    guard let allocation = await (try context.theClient()).allocation(id), let job = allocation.job else {
      throw APIError.notFound("Unknown allocation \"\(id)\"")
    }
    guard allocation.jobID == request.parameter("id") else {
      throw APIError.badRequest("allocation \"\(id)\" does not belong to job \"\(request.parameter("id"))\"")
    }
    let task = request.query["task"] ?? ""
    let found = JobAction.all(of: job).filter {
      $0.taskGroupName == allocation.taskGroup && $0.name == name && (task.isEmpty || $0.taskName == task)
    }
    guard let action = found.first else {
      throw APIError.notFound("no task of allocation \"\(id)\" has an action \"\(name)\"")
    }
    guard found.count == 1 else {
      throw APIError.badRequest("several tasks have an action \"\(name)\": name one by the query's task")
    }
    return try await runSession(
      request, context, inAllocation: id, task: action.taskName, command: [action.command] + action.args)
  }.withHandshake(),
]
