internal import Codec
internal import Model

/// What one region does next in a multiregion rollout. Each region decides for itself, from what the others say of their
/// deployments, so no region is needed as a coordinator.
enum RolloutStep: Equatable {
  /// It is this region's turn.
  case start
  case succeed
  /// With the description of the deployment.
  case fail(String)
  /// The same; nil leaves the description as it is.
  case wait(String?)

  /// What is known of one region's part.
  enum Progress: Equatable {
    case unreachable
    /// The region has not registered the version.
    case absent
    case deployment(DeploymentStatus)
  }

  /// - Parameters:
  ///   - status: of this region's deployment, which is active.
  ///   - progress: of the other regions, by name.
  init(
    for deployment: Identifier, in region: String, status: DeploymentStatus, of multiregion: Multiregion,
    progress: [String: Progress]
  ) {
    typealias Peer = (name: String, progress: Progress)
    let all: [Peer] = multiregion.regions.map { ($0.name, progress[$0.name] ?? .unreachable) }
    let (others, earlier) = (all.filter { $0.name != region }, all.prefix { $0.name != region })
    let decisive: [Peer] =
      switch multiregion.strategy?.onFailure {
      case "fail_all": others
      case "fail_local": []
      default: Array(earlier)
      }
    if let failed = decisive.first(where: { $0.progress == .deployment(.failed) }) {
      self = .fail("Failed because the deployment in region \"\(failed.name)\" failed")
      return
    }
    func waiting(_ state: String, for peer: Peer) -> RolloutStep {
      .wait("Deployment is \(state), waiting for region \"\(peer.name)\"\(peer.progress.remark)")
    }
    switch status {
    case .pending:
      let limit: Int = multiregion.strategy?.maxParallel ?? 0
      let unfinished: [Peer] = earlier.filter { !$0.progress.isComplete && $0.progress != .deployment(.failed) }
      // Nothing starts before all regions have the version. A region that has started has seen that.
      let isAccepted: Bool = others.contains { $0.progress.hasStarted }
      if let missing = others.first(where: { !isAccepted && [.unreachable, .absent].contains($0.progress) }) {
        self = waiting("pending", for: missing)
      } else if limit > 0, unfinished.count >= limit, let first = unfinished.first {
        self = waiting("pending", for: first)
      } else {
        self = .start
      }
    case .blocked:
      let incomplete: [Peer] = others.filter { !$0.progress.isComplete }
      if let ended = incomplete.first(where: { [.deployment(.failed), .deployment(.cancelled)].contains($0.progress) })
      {
        self = .wait(
          "Deployment is complete, but did not succeed in region \"\(ended.name)\": run the job again, or accept it here "
            + "with `\(StatusText.unblockCommand) -region \(shellWord(region)) \(deployment)`")
      } else {
        self = incomplete.first.map { waiting("complete", for: $0) } ?? .succeed
      }
    default: self = .wait(nil)
    }
  }
}

extension RolloutStep.Progress {
  fileprivate var isComplete: Bool { self == .deployment(.blocked) || self == .deployment(.successful) }

  fileprivate var hasStarted: Bool {
    isComplete || [.deployment(.initializing), .deployment(.running), .deployment(.paused)].contains(self)
  }

  fileprivate var remark: String {
    switch self {
    case .unreachable: ", which can't be reached"
    case .absent: ", which has not registered this version"
    case .deployment(.cancelled): ", where it was cancelled"
    case .deployment: ""
    }
  }
}
