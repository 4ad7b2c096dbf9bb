@testable import Promises

/// A history of one job on three nodes, step by step. Node 0 alone has GPUs, the volume and containers.
final class Story {
  let history: ClusterHistory
  var job = JobView()
  var others: [JobView] = []
  var now = 0
  /// Completes each view.
  var adjust: (inout ClusterView) -> Void = { _ in }

  init(groups: Int = 1, quota: Int = 0, _ configure: (inout JobShape) -> Void = { _ in }) {
    var cluster = ClusterShape()
    cluster.quota = quota
    cluster.gpuNodes = [0, 0]
    cluster.volumeNodes = [0]
    cluster.containerNodes = [0]
    history = ClusterHistory(cluster: cluster)

    var shape = JobShape()
    shape.id = "a"
    shape.groups = Array(repeating: GroupShape(), count: groups)
    configure(&shape)
    job.id = shape.id
    job.groups = shape.groups.enumerated().map { number, group in
      var view = GroupView()
      view.number = number
      view.count = group.count
      return view
    }
    step(.submit) { $0.shape = shape }
    wait(1_000)
  }

  var broken: Set<Rule> {
    wait(3_000)
    return Set(history.violations.map(\.rule))
  }

  /// What is wrong with a job that stays as it is, and gives a reason.
  var unsettled: [Rule] {
    job.health = "degraded"
    job.reason = "no capacity"
    for number in job.groups.indices { job.groups[number].passing = job.live(of: number).count }
    wait(500)
    return history.unsettled.map(\.rule)
  }

  func deploy(version: Int, revision: Int, _ change: (inout JobShape) -> Void = { _ in }) {
    var shape = history.shape(of: job)
    shape.revision = revision
    change(&shape)
    step(.submit) { $0.shape = shape }

    var deployment = DeploymentView()
    deployment.version = version
    deployment.status = "running"
    job.deployments = [deployment]
    job.version = version
    job.revision = revision
  }

  func wait(_ duration: Int) {
    for _ in 0..<duration / 500 {
      now += 500
      var view = ClusterView()
      view.time = now
      view.jobs = [job] + others
      view.nodes = (0..<3).map { number in
        var node = NodeView()
        node.number = number
        node.status = "ready"
        node.isEligible = true
        return node
      }
      adjust(&view)
      history.add(view)
    }
  }

  func step(_ action: Action, node: Int? = nil, lasting: Int = 0, _ complete: (inout Step) -> Void = { _ in }) {
    var step = Step()
    step.time = now
    step.until = now + lasting
    step.action = action
    step.job = job.id
    step.node = node
    complete(&step)
    history.add(step)
  }

  /// Allocations are named by their position.
  func place(group: Int = 0, index: Int = 0, node: Int, _ complete: (inout AllocationView) -> Void = { _ in }) {
    var allocation = AllocationView()
    allocation.id = String(job.allocations.count)
    allocation.version = job.version
    allocation.revision = job.revision
    allocation.group = group
    allocation.index = index
    allocation.node = node
    allocation.desiredStatus = "run"
    allocation.clientStatus = "running"
    complete(&allocation)
    job.allocations.append(allocation)
    wait(500)
  }

  func start(
    group: Int = 0, index: Int = 0, node: Int, finding token: String = "", gpus: [String] = []
  ) {
    place(group: group, index: index, node: node)

    task(job.allocations.count - 1, .started, token: token, gpus: gpus)
    if !history.shape(of: job).isBatch { task(job.allocations.count - 1, .beganServing) }
    wait(500)
  }

  func task(
    _ position: Int, _ event: TaskObservation.Event, token: String = "", gpus: [String] = []
  ) {
    var task = TaskObservation()
    task.time = now
    task.event = event
    task.allocation = String(position)
    task.job = job.id
    task.index = job.allocations[position].index
    task.node = job.allocations[position].node
    task.group = job.allocations[position].group
    task.token = token
    task.devices = gpus
    history.add(task)
  }

  func end(_ position: Int, _ event: TaskObservation.Event, isCalledSuccessful: Bool = false) {
    task(position, event)
    job.allocations[position].clientStatus = event == .crashed ? "failed" : "complete"
    job.allocations[position].hasSucceeded = isCalledSuccessful
    wait(500)
  }
}
