package import Codec
internal import Model

/// Decides, for a deployment, whether an allocation became healthy: all its tasks running and, unless the job says
/// otherwise, all checks of its services passing, without a break for `min_healthy_time`, before `healthy_deadline`. Pure.
package struct HealthWatch: Sendable, Equatable {
  package enum Finding: Equatable, Sendable {
    /// Nothing to say yet; look again after the time given, or when a task changes.
    case wait(Nanoseconds?)
    case healthy
    case unhealthy(String)
  }

  var minimumHealthyTime: Nanoseconds
  /// On the steady clock, as `goodSince`.
  package var deadline: Timestamp
  /// Whether the checks of the services count (`health_check = "checks"`).
  var needsChecks: Bool
  /// The decision and when it fell; it is final for this deployment.
  package var verdict: Bool?
  package var decidedAt = Timestamp(nanoseconds: 0)
  /// Since when all tasks run and all checks that count pass; zero while one does not.
  var goodSince = Timestamp(nanoseconds: 0)
  private var restarts = 0

  package init(minimumHealthyTime: Nanoseconds, deadline: Timestamp, needsChecks: Bool = true) {
    self.minimumHealthyTime = minimumHealthyTime
    self.deadline = deadline
    self.needsChecks = needsChecks
  }

  package mutating func look(at tasks: [TaskMachine], checksPass: Bool, now: Moment) -> Finding {
    if tasks.contains(where: { $0.hasFailed || $0.isDead }) {
      decide(false, now)
      return .unhealthy("Unhealthy because of failed task")
    }
    let restartsNow = tasks.reduce(0) { $0 + Int($1.state.restarts) }
    // A paused task does what its job asks, and its checks can't pass: it must not fail the deployment.
    let isRunning = tasks.allSatisfy { $0.isRunning || $0.phase == .paused } && !tasks.isEmpty
    let checksPass = checksPass || tasks.contains { $0.phase == .paused }
    if !isRunning || needsChecks && !checksPass {
      goodSince = Timestamp(nanoseconds: 0)
    } else if goodSince.isZero || restartsNow != restarts {
      goodSince = now.steady
    }
    restarts = restartsNow
    if !goodSince.isZero, now.steady - goodSince >= minimumHealthyTime {
      decide(true, now)
      return .healthy
    }
    if now.steady >= deadline {
      decide(false, now)
      if !isRunning { return .unhealthy("Task not running by deadline") }
      let what = needsChecks && !checksPass ? "Services not healthy by deadline" : nil
      return .unhealthy(what ?? "Task not running for min_healthy_time of \(minimumHealthyTime) by healthy_deadline")
    }
    return .wait(goodSince.isZero ? nil : minimumHealthyTime - (now.steady - goodSince))
  }

  private mutating func decide(_ healthy: Bool, _ now: Moment) {
    verdict = healthy
    decidedAt = now.wall
  }
}
