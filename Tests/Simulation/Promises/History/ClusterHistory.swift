/// What was done to a cluster, what its tasks really did, and what its API said.
package final class ClusterHistory {
  let cluster: ClusterShape
  package private(set) var steps: [Step] = []
  package private(set) var views: [ClusterView] = []
  /// In the order of their starts.
  private(set) var runs: [Run] = []
  /// In the order in which the API first showed them.
  private(set) var allocations: [AllocationLife] = []

  package var usedExcuses: Set<Excuse> = []
  /// By allocation, when a leader ordered a stop or restart that a simulation has judged against that leader's state.
  package var auditedStops: [String: [Milliseconds]] = [:]

  private var shapes: [Int: JobShape] = [:]
  /// By group, the first revision in which it has each release.
  private var shapesByRelease: [Int: [Int: JobShape]] = [:]
  private var allocationsByID: [String: AllocationLife] = [:]
  private var runsByAllocation: [String: [Run]] = [:]

  package init(cluster: ClusterShape) { self.cluster = cluster }

  /// Nil if no observation describes the cluster.
  package convenience init?(_ observations: [Observation]) {
    guard let cluster = observations.compactMap(\.cluster).first else { return nil }
    self.init(cluster: cluster)

    for observation in observations.sorted(by: { $0.time < $1.time }) where observation.view == nil {
      if let step = observation.step { add(step) }
      if let task = observation.task { add(task) }
    }
    // A view takes a while, and may show a job that was submitted after it began.
    for view in observations.compactMap(\.view).sorted(by: { $0.time < $1.time }) { add(view) }
  }

  package func add(_ step: Step) {
    steps.append(step)
    guard let shape = step.shape else { return }

    shapes[shape.revision] = shape
    for (number, group) in shape.groups.enumerated() where shapesByRelease[number]?[group.release] == nil {
      shapesByRelease[number, default: [:]][group.release] = shape
    }
  }

  package func add(_ task: TaskObservation) {
    if task.event == .started {
      let run: Run = .init(task)
      runs.append(run)
      runsByAllocation[task.allocation, default: []].append(run)
    } else {
      runsByAllocation[task.allocation]?.last?.note(task)
    }
  }

  package func add(_ view: ClusterView) {
    for job in view.jobs {
      for allocation in job.allocations {
        if allocationsByID[allocation.id] == nil {
          let life: AllocationLife = .init(allocation, of: job, after: views.last?.time ?? 0, by: view.time)
          allocations.append(life)
          allocationsByID[allocation.id] = life
        }
        allocationsByID[allocation.id]?.note(allocation, at: view.time)
      }
    }
    views.append(view)
  }

  package func shape(revision: Int) -> JobShape { shapes[revision] ?? JobShape() }
  func shape(of job: JobView) -> JobShape { shape(revision: job.revision) }
  func group(of allocation: AllocationView) -> GroupShape {
    shape(revision: allocation.revision).group(allocation.group)
  }

  /// For what never changes in place.
  func shape(of run: Run) -> JobShape { shapesByRelease[run.start.group]?[run.start.release] ?? JobShape() }
  func group(of run: Run) -> GroupShape { shape(of: run).group(run.start.group) }

  /// Nil if it came and went between two views.
  func allocation(of run: Run) -> AllocationLife? { allocationsByID[run.start.allocation] }
  func allocation(_ id: String) -> AllocationLife? { allocationsByID[id] }
  func runs(of allocation: String) -> [Run] { runsByAllocation[allocation] ?? [] }

  /// The members of a gang that were placed together with this one, itself included.
  func attempt(of member: AllocationLife) -> [AllocationLife] {
    allocations.filter { $0.job.id == member.job.id && $0.first.createIndex == member.first.createIndex }
  }

  /// The runs of each instance, in the order of their starts. An instance is one index of a group, or its work on one node.
  var runsByInstance: [[Run]] {
    var instances: [String: [Run]] = [:]
    for run in runs {
      guard let job = allocation(of: run)?.job else { continue }
      instances["\(job.id) \(job.createIndex) \(run.start.group) \(instance(of: run))", default: []].append(run)
    }
    return instances.sorted { $0.key < $1.key }.map(\.value)
  }

  func instance(of run: Run) -> Int { shape(of: run).isOnEveryNode ? run.start.node : run.start.index }

  /// The views of a time, with the last one before it and the first one after it.
  func views(from start: Milliseconds, to end: Milliseconds) -> ArraySlice<ClusterView> {
    guard !views.isEmpty else { return [] }
    let first: Int = views.lastIndex { $0.time <= start } ?? 0
    let last: Int = views[first...].firstIndex { $0.time > end } ?? views.count - 1
    return views[first...last]
  }

  /// Whether a task can serve with a value of its template.
  package func isValid(_ value: Int, at time: Milliseconds) -> Bool {
    max(highestAmount(of: .revokeOlderValues, by: time), 0) <= value
      && value <= highestAmount(of: .acceptValue, by: time)
  }

  private func highestAmount(of action: Action, by time: Milliseconds) -> Int {
    steps.filter { $0.action == action && $0.time <= time }.map(\.amount).max() ?? 0
  }
}
