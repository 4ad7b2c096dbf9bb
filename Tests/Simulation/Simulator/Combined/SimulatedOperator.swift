import Codec
import Promises

/// Begins when a scenario has settled: repairs the broken nodes, and does what each job's reason says.
struct SimulatedOperator {
  /// Long enough for a system job's next start, or for a deployment to fail and its advice to be followed again.
  private static let patience: Milliseconds = 40_000 + repeatTime
  /// How long a replacement may have to run before it no longer counts as part of a crash loop.
  private static let longestProbation: Milliseconds = 600_000
  /// Advice can become due again, as a promotion does after a new version.
  private static let mostAttempts: Int = 3
  /// How long the same advice has to stand before the operator follows it.
  private static let readingTime: Milliseconds = 2_000
  /// The same for advice that the operator has followed before.
  private static let repeatTime: Milliseconds = 15_000

  private unowned let world: CombinedWorkload
  private var lastAction: Milliseconds
  private var standing: [String: (advice: Advice?, since: Milliseconds)] = [:]
  private var followed: [String: [Advice]] = [:]
  /// Since when each job has been at a dead end without a break.
  private var stuckSince: [Substring: Milliseconds] = [:]

  init(in world: CombinedWorkload) {
    self.world = world
    lastAction = world.now

    for worker in world.workers where worker.isBroken { play(.repairNode) { $0.node = worker.number } }
  }

  /// What is wrong if the operator gives up now.
  var deadEnds: [Violation] { world.history.deadEnds }

  /// Follows the advice that is due. Returns false once there is nothing left to do or to wait for.
  mutating func act() -> Bool {
    let open = world.history.openJobs

    for (job, remedies) in open {
      // A reason can name several remedies, of which one is enough. The operator tries them in turn.
      let tried = followed[job.id, default: []]
      let advice = remedies.min { one, other in tried.count { $0 == one } < tried.count { $0 == other } }

      if standing[job.id]?.advice != advice { standing[job.id] = (advice, world.now) }
      guard let advice, let since = standing[job.id]?.since else { continue }

      let attempts = tried.count { $0 == advice }
      let wait = attempts == 0 ? Self.readingTime : Self.repeatTime
      guard attempts < Self.mostAttempts, world.now >= since + wait else { continue }

      follow(advice, for: job)
      followed[job.id, default: []].append(advice)
      standing[job.id] = nil
      lastAction = world.now
    }

    let deadEnds = deadEnds
    let isOnProbation = deadEnds.contains { $0.text.contains("replaces allocations that keep failing") }
    let isPatient = world.now < lastAction + Self.patience + (isOnProbation ? Self.longestProbation : 0)

    // A job whose long delay has just ended is starting, and not stuck.
    let stuck = Set(deadEnds.map { $0.text.prefix { $0 != " " } })
    stuckSince = Dictionary(uniqueKeysWithValues: stuck.map { ($0, stuckSince[$0] ?? world.now) })
    let hasLasted = stuckSince.values.contains { world.now >= $0 + Self.repeatTime }

    return !deadEnds.isEmpty && (isPatient || !hasLasted)
  }

  private func follow(_ advice: Advice, for job: JobView) {
    switch advice {
    case .promote: play(.promote) { $0.job = job.id }
    case .promoteTemplates: play(.promoteTemplates) { $0.job = job.id }
    case .cancelMove: play(.cancelMove) { _ in }
    case .forceReschedule: play(.forceReschedule) { $0.job = job.id }
    case .runNewVersion, .giveUpDisk: submitCorrection(of: job, givingUpDisk: advice == .giveUpDisk)
    case .setNewValue:
      // The time is higher than every earlier value.
      for action in [Action.acceptValue, .setValue] { play(action) { $0.amount = world.now } }
    case .purgeNode:
      for worker in world.workers where job.reason.contains("\(worker.id)/purge") {
        play(.purgeNode) { $0.node = worker.number }
      }
    case .makeEligible:
      for worker in world.workers where job.reason.contains("\"node-\(worker.number)\"") {
        play(.makeEligible) { $0.node = worker.number }
      }
    }
  }

  private func submitCorrection(of job: JobView, givingUpDisk: Bool) {
    var shape = world.history.shape(revision: job.revision)
    shape.revision = (world.history.steps.compactMap(\.shape?.revision).max() ?? 0) + 1
    if givingUpDisk { shape.requiresDisk = false }

    for group in job.groups {
      shape.groups[group.number].count = group.count
      shape.groups[group.number].flaw = .sound
      shape.groups[group.number].release = shape.revision
    }

    play(.submit) {
      $0.job = job.id
      $0.shape = shape
    }
  }

  private func play(_ action: Action, _ complete: (inout Step) -> Void) {
    var step = Step()
    step.time = world.now
    step.until = world.now
    step.action = action
    complete(&step)
    world.play(step)
  }
}
