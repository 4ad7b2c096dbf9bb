/// Which features have met: both concerned one job that had live allocations, within a few seconds.
package struct FeaturePairs: Sendable {
  private var partners: [Feature: Set<Feature>] = [:]

  /// For how long after its end a step counts as under way.
  private static let aftermath: Milliseconds = 3_000
  /// A simulation has four views in a second, so a step's aftermath is still seen several times.
  private static let viewsApart: Int = 4

  package init() {}

  package mutating func add(_ history: ClusterHistory) {
    var meetings: Set<Set<Feature>> = []
    for position in stride(from: 0, to: history.views.count, by: Self.viewsApart) {
      let view = history.views[position]
      let recent: [Step] = history.steps.filter { $0.time <= view.time && view.time <= $0.until + Self.aftermath }
      for job in view.jobs where !job.live.isEmpty {
        let hits: [Step] = recent.filter { step in
          if !step.job.isEmpty { return step.job == job.id || step.job == job.parent }
          return step.node == nil || job.allocations.contains { $0.node == step.node }
        }
        meetings.insert(
          Set(history.shape(of: job).features + hits.map(\.feature) + history.pressures(on: job, in: view)))
      }
    }

    for meeting in meetings {
      for feature in meeting { partners[feature, default: []].formUnion(meeting) }
    }
  }

  package func haveMet(_ one: Feature, _ other: Feature) -> Bool { partners[one]?.contains(other) == true }

  /// Some pairs cannot meet, such as `canary` and `batch`.
  package var report: String {
    let all: [Feature] = Feature.allCases
    var lines: [String] = []
    var met: Int = 0
    for (position, feature) in all.enumerated() {
      let later: ArraySlice<Feature> = all.dropFirst(position + 1)
      let strangers: [String] = later.filter { !haveMet(feature, $0) }.map(\.rawValue)
      met += later.count - strangers.count
      if !strangers.isEmpty { lines.append("  \(feature) did not meet \(strangers.joined(separator: ", "))") }
    }
    let total: Int = all.count * (all.count - 1) / 2
    return (["\(met) of \(total) pairs of features met in one job"] + lines).joined(separator: "\n")
  }
}

extension ClusterHistory {
  /// The properties of the cluster that a job feels at the moment.
  fileprivate func pressures(on job: JobView, in view: ClusterView) -> [Feature] {
    let demand: Int = job.groups.map { shape(of: job).demand(of: $0.number) }.max() ?? 0
    var features: [Feature] = []
    if view.nodes.contains(where: { freeCPU(on: $0.number, in: view) < demand }) { features.append(.scarcity) }
    if job.allocations.contains(where: { $0.desiredStatus == "evict" }) { features.append(.preemption) }
    if freeQuota(in: view) < demand { features.append(.quota) }
    if job.version >= cluster.trackedVersions { features.append(.shortHistory) }
    return features
  }
}
