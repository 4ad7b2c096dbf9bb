import Codec
package import Model

package func makeTask(_ name: String = "main", driver: String = "exec", script: String) -> JobTask {
  var task = JobTask()
  task.name = name
  task.driver = driver
  task.config = ["command": "/bin/sh", "args": ["-c", .string(script)]]
  // What a test wants to see of a task's end must not be cut off on a busy machine.
  task.killTimeout = .seconds(30)
  var resources = Resources()
  resources.cpu = 100
  resources.memoryMB = 64
  task.resources = resources
  var policy = RestartPolicy()
  policy.attempts = 0
  policy.interval = .minutes(10)
  policy.delay = .milliseconds(20)
  policy.mode = "fail"
  task.restartPolicy = policy
  return task
}

/// An allocation of a job with one group.
package func makeAllocation(
  type: JobType = "service", tasks: [JobTask], change: (inout Job, inout Allocation) -> Void = { _, _ in }
) -> Allocation {
  var generator = SystemRandomNumberGenerator()
  var group = TaskGroup()
  group.name = "group"
  group.count = 1
  group.tasks = tasks
  var job = Job()
  job.id = "job"
  job.name = "job"
  job.type = type
  job.taskGroups = [group]
  var allocation = Allocation()
  allocation.id = Identifier(using: &generator)
  allocation.namespace = "default"
  allocation.name = "job.group[0]"
  allocation.jobID = job.id
  allocation.taskGroup = group.name
  change(&job, &allocation)
  allocation.job = job
  return allocation
}
