import Codec
public import Model
import State

extension Evaluation {
  /// A pending evaluation of a job.
  public init<G: RandomNumberGenerator>(of job: Job, because trigger: EvaluationTrigger, random: inout G) {
    self.init()
    id = Identifier(using: &random)
    namespace = job.namespace ?? "default"
    priority = job.priority ?? 50
    type = (job.type ?? .service).rawValue
    triggeredBy = trigger
    jobID = job.id
    status = .pending
  }

  var jobKey: JobKey { JobKey(namespace, jobID) }

  /// The number of allocations that it could not place.
  var queuedCount: Int { queuedAllocations.values.reduce(0, &+) }
}

extension Job {
  var storedKey: JobKey { JobKey(namespace ?? "default", id) }

  var effectivePriority: Int { priority ?? 50 }
}
