import Codec
public import Model
import State

/// Decides where work runs: a function of the state, the time and some random bits.
///
/// It runs on the thread that owns the state, against the live state, one evaluation after the other, so its plans don't
/// conflict. What is proposed and not yet applied has to be in what it is given: the state with every placement under
/// way, and no second evaluation of a job while a plan of the same job is under way.
///
/// Where it leaves what Nomad's scheduler is documented to do:
/// - Every feasible node is scored, not a sample; nodes are not shuffled. Equal nodes are told apart by random bits.
/// - What a plan stops is not free for the same plan. Only the replacement of an allocation may count on that one's place,
///   on the same node, and a placement that preempts on its victims' place: `Placement.startsAfter` names whom its client
///   waits for before it starts it (rule 6 of docs/develop/architecture.md).
/// - Who is preempted is the smallest sacrifice on any node (`PreemptionCost`), whatever the node's score and the victims'
///   `migrate` block; room that stopping allocations are about to give is waited for before anybody is preempted.
/// - Every task with `cores` has cores of its own, also tasks that never run at the same time.
/// - Filtered nodes are counted under the constraint that filtered them, not as "computed class ineligible".
/// - A service's allocation whose tasks all completed by themselves is rescheduled like a failed one, with its delays.
/// - A failed allocation is not tried again within a deployment without a progress deadline; otherwise the group's
///   `reschedule` block decides there too, without a word from the deployment's watcher.
/// - An allocation with `disconnect { replace = false }` is never given up: it stays unknown until its node comes back.
/// - Several spreads are even in their combinations, too, where each by itself leaves a choice; what a spread's targets leave
///   open is shared by all other values; an even spread adds nothing where it is even.
/// - An allocation is placed while the claim before it on a CSI volume is still being released; its node waits for that.
///   It is not placed while that claim is a lost node's which may still write.
public enum Scheduler {
  /// Works on one evaluation.
  /// - Parameters:
  ///   - evaluation: names the job; its `id` is how what follows refers to it.
  ///   - context: from the queue.
  ///   - random: names new things, chooses dynamic ports and decides between equal nodes.
  ///   - shouldStop: asked before each placement. Once it is true the result is incomplete, and must not be used.
  public static func schedule(
    _ evaluation: Evaluation, in context: SchedulingContext, random: inout RandomBits,
    shouldStop: @escaping () -> Bool = { false }
  ) -> SchedulingResult {
    var sameBits: RandomBits = random
    var run: SchedulingRun = .init(evaluation, in: context, shouldStop: shouldStop)
    var result: SchedulingResult = run.decide(random: &random)

    let lacksCapacity: Bool = result.waits.byGroup.values.joined().contains { $0.capacityShortage != nil }
    guard lacksCapacity, !context.reservations.isEmpty else { return result }

    // Reserved capacity looks used. Only a run without the reservations tells whether they are the cause.
    let unreserved: SchedulingContext = .init(
      cluster: context.cluster, reservations: [], reservedQuota: [], ledgers: context.ledgers)
    run = .init(evaluation, in: unreserved, shouldStop: shouldStop)
    result.attribute(to: context.reservations, without: run.decide(random: &sameBits))
    return result
  }

}

extension SchedulingRun {
  /// Schedules the version that a rollout or a dependency lets run.
  mutating func decide(random: inout RandomBits) -> SchedulingResult {
    if let stored = state.job(key),
      let gate = DependencyGate(stored, state, now: now, triesAgain: evaluation.triggeredBy == .jobRegister)
    {
      return schedule(behind: gate, random: &random)
    }
    guard job?.value.multiregion != nil, let deployment = state.currentDeployment(ofJob: key) else {
      return schedule(random: &random)
    }
    if deployment.isHeld { return maintainPrecedingVersion(while: deployment, random: &random) }
    return deployment.status == .initializing ? begin(deployment, random: &random) : schedule(random: &random)
  }

}
