import Codec
import Explain
import Model
import Promises
import State

extension ClusterView {
  /// What the API would say of a state.
  init(_ state: StateReader, _ waits: WaitReport) {
    self.init()
    nodes = state.nodes.map { NodeView($0.value.value) }.sorted { $0.number < $1.number }
    jobs = state.jobs.map { JobView($0.value, state, waits) }

    let holder = state.nodes.first { $0.value.value.hostVolumes[GroupShape.movableVolumeName]?.access != nil }
    volumeNode = holder.map { Worker.number(ofNodeNamed: $0.value.value.name) }

    let targets = state.hostVolumes.compactMap(\.value.value.move?.target)
    volumeCopies = state.nodes.map(\.value.value)
      .filter { $0.hostVolumes[GroupShape.movableVolumeName] != nil || targets.contains($0.id) }
      .map { Worker.number(ofNodeNamed: $0.name) }
  }
}

extension NodeView {
  fileprivate init(_ node: Node) {
    self.init()
    number = Worker.number(ofNodeNamed: node.name)
    status = node.status.rawValue
    isEligible = node.schedulingEligibility == .eligible
    isDraining = node.drainStrategy != nil
  }
}

extension JobView {
  fileprivate init(_ stored: StoredJob, _ state: StateReader, _ waits: WaitReport) {
    self.init()
    let job: Job = stored.spec.value
    id = job.id
    parent = job.parentID ?? ""
    createIndex = Int(job.createIndex ?? 0)
    version = Int(job.version ?? 0)
    revision = job.revision
    isStopped = stored.isStopped
    isDead = stored.status == .dead

    let judgement: JobHealth = .init(of: stored, in: state, waits: waits)
    health = judgement.status.rawValue
    reason = judgement.reason
    groups = job.taskGroups.enumerated().map { number, group in
      var view: GroupView = .init()
      view.number = number
      view.count = group.count ?? 1
      let health: JobHealth.Group? = judgement.groups.first { $0.name == group.name }
      view.passing = health?.passing ?? 0
      view.waitReason = health?.waitReason.rawValue ?? ""
      return view
    }

    allocations = state.allocations(ofJob: stored.key).filter { $0.value.job.value.createIndex == job.createIndex }
      .map { AllocationView($0.value) }
    deployments = state.deployments(ofJob: stored.key).filter { $0.value.jobCreateIndex == job.createIndex }
      .sorted { $0.value.createIndex < $1.value.createIndex }.map { DeploymentView($0.value) }
  }
}

extension AllocationView {
  fileprivate init(_ allocation: StoredAllocation) {
    self.init()
    id = allocation.id.description
    group = Int(allocation.groupIndex)
    index = Int(allocation.nameIndex)
    node = Worker.number(ofNodeNamed: allocation.nodeName)
    version = Int(allocation.job.value.version ?? 0)
    revision = allocation.job.value.revision
    desiredStatus = allocation.desiredStatus.rawValue
    clientStatus = allocation.clientStatus.rawValue
    hasSucceeded = allocation.hasSucceeded
    isCanary = allocation.deploymentStatus?.canary == true
    isStandby = allocation.isStandby
    keepsDisk = allocation.keepsDisk
    createIndex = Int(allocation.createIndex)
  }
}

extension DeploymentView {
  fileprivate init(_ deployment: Deployment) {
    self.init()
    version = Int(deployment.jobVersion)
    status = deployment.status.rawValue
    unpromotedGroups = deployment.taskGroups.filter { $0.value.desiredCanaries > 0 && !$0.value.promoted }
      .compactMap { GroupShape.names.firstIndex(of: $0.key) }.sorted()
  }
}

extension Job {
  var revision: Int { constraints.first { $0.lTarget == JobShape.revisionAttribute }.flatMap { Int($0.rTarget) } ?? 0 }
}
